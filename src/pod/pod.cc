#include "pod/pod.h"

#include <csignal>

#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/os_random.h"

namespace quorate::cli::kubernetes {
namespace {

sigset_t OnlySigterm() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  return set;
}

}  // namespace

std::uint64_t NewRandomId() {
  return env::OsRandom().Next() >> 1 | 1;
}

TerminationSignal::TerminationSignal() {
  const sigset_t set = OnlySigterm();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

void TerminationSignal::WaitFor(std::chrono::milliseconds timeout) {
  const sigset_t set = OnlySigterm();
  const timespec limit{timeout.count() / 1000, MsToNs(timeout.count() % 1000)};
  if (sigtimedwait(&set, nullptr, &limit) == SIGTERM) requested_ = true;
}

void StallLogger::Report(const Status& status) {
  if (status.code() == StatusCode::kAborted) return;  // Another pod updated the record first.
  const auto now = std::chrono::steady_clock::now();
  if (status.message() == last_message_ && now < next_log_time_) return;
  last_message_ = status.message();
  next_log_time_ = now + std::chrono::minutes(1);
  if (!status.ok()) LogWarn(last_message_);
}

}  // namespace quorate::cli::kubernetes
