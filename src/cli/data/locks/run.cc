#include "cli/data/locks/run.h"

#include <poll.h>
#include <quorate/locks.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <utility>

#include "cli/common/output.h"
#include "cli/data/locks/lock_print.h"
#include "cli/data/locks/warden.h"
#include "client/boot_time.h"

namespace quorate::cli {
namespace {

constexpr char kRunCommand[] = "locks run";
constexpr int kGracesPerTtl = 5;
constexpr int kAllowEveryMs = 100;  // a renewal reaches the warden within a twentieth of the least TTL

// What the main thread sleeps on: the signals that are passed on, and a bell for the client's thread.
class Wakeups {
 public:
  Wakeups() {
    sigset_t passed;
    sigemptyset(&passed);
    for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2}) {
      struct sigaction now = {};
      ::sigaction(signal, nullptr, &now);
      if (now.sa_handler != SIG_IGN) sigaddset(&passed, signal);  // nohup's stays ignored
    }
    signals_ = ::signalfd(-1, &passed, SFD_NONBLOCK | SFD_CLOEXEC);
    sigaddset(&passed, SIGPIPE);  // a message that nobody reads must not end this
    ::sigprocmask(SIG_BLOCK, &passed, &mask_before_);
  }
  Wakeups(const Wakeups&) = delete;
  Wakeups& operator=(const Wakeups&) = delete;
  ~Wakeups() {
    ::close(signals_);
    ::close(bell_);
  }

  const sigset_t& mask_before() const { return mask_before_; }
  void Ring() const { ::eventfd_write(bell_, 1); }
  // True: `fd` is readable.
  bool Wait(int fd = -1) const {
    pollfd all[] = {{fd, POLLIN, 0}, {signals_, POLLIN, 0}, {bell_, POLLIN, 0}};
    ::poll(all, 3, kAllowEveryMs);
    eventfd_t rung = 0;
    ::eventfd_read(bell_, &rung);
    return all[0].revents != 0;
  }
  std::optional<signalfd_siginfo> TakeSignal() {
    signalfd_siginfo signal{};
    if (::read(signals_, &signal, sizeof signal) <= 0) return std::nullopt;
    if (signal.ssi_signo == SIGINT) got_interrupt_ = true;
    return signal;
  }
  // A shell leaves its loop or script after Ctrl-C only if the child has died of it.
  void DieIfInterrupted() const {
    if (got_interrupt_) std::raise(SIGINT);
    ::sigprocmask(SIG_SETMASK, &mask_before_, nullptr);
  }

 private:
  sigset_t mask_before_{};
  bool got_interrupt_ = false;
  int signals_ = -1;
  const int bell_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
};

void Remark(const std::string& text) {
  std::fprintf(stderr, "quorate %s: %s\n", kRunCommand, Printable(text).c_str());
}

Result<quorate::ClientOptions> LibraryOptions(const ConnectionArguments& connection) {
  if (const auto endpoints = Endpoints(connection); !endpoints.ok()) return endpoints.status();
  const Result<client::ClientOptions> given = OptionsOf(connection);
  if (!given.ok()) return given.status();
  const bool unverified = connection.insecure_skip_verify;
  return quorate::ClientOptions{.user = given->user,
                                .password = given->password,
                                .tls = {unverified, connection.cacert, connection.cert, connection.key, unverified},
                                .timeout = std::chrono::nanoseconds(given->timeout_ns),
                                .space = connection.space};
}

// A run inside a run is the same actor: the outer one releases nothing while the inner one waits.
std::uint64_t ShareThread() {
  constexpr char kVariable[] = "QUORATE_LOCK_THREAD";
  const char* const outer = std::getenv(kVariable);
  std::uint64_t thread = outer == nullptr ? 0 : std::strtoull(outer, nullptr, 10);
  if (thread == 0) thread = ThisLockThread();
  ::setenv(kVariable, std::to_string(thread).c_str(), 1);
  return thread;
}

TakeLock RequestOf(const LockWish& wish, const Wakeups& wakeups) {
  TakeLock request{.name = wish.name, .places = wish.places, .wait = wish.wait};
  if (wish.shared) request.mode = TakeLock::Mode::kShared;
  if (wish.places != 0) request.mode = TakeLock::Mode::kSemaphore;
  request.options.ttl = std::chrono::seconds(wish.ttl_seconds);
  request.options.owner = wish.owner;
  request.options.thread = ShareThread();
  request.options.on_lost = [&wakeups](const quorate::Error&) { wakeups.Ring(); };
  return request;
}

// Until the warden is done.
void Accompany(const quorate::Grant& grant, Supervisor& supervisor, Wakeups& wakeups) {
  using State = quorate::Grant::State;
  State reported_state = State::kHeld;
  do {
    const auto now = client::BootTime();  // first, so that a pause here makes the deadline earlier
    const auto left = grant.left();
    if (left.count() > 0) {
      supervisor.Allow(grant.token().number, now + left);
    } else {
      supervisor.Stop();
    }
    while (const auto signal = wakeups.TakeSignal()) {
      // A terminal sends Ctrl-C to the command as well, and for many a second one means more than the first.
      const bool typed = signal->ssi_code == SI_KERNEL && signal->ssi_signo != SIGHUP;
      if (!typed) supervisor.Signal(static_cast<int>(signal->ssi_signo));
    }
    const State state = grant.state();
    if (std::exchange(reported_state, state) == state || state == State::kLost) continue;
    Remark(grant.token().lock + (state == State::kHeld ? " is renewed again" : " is in doubt: no member renews it"));
  } while (!wakeups.Wait(supervisor.fd()));
}

int AcquireLockAndRun(const std::string& endpoints, const quorate::ClientOptions& options, const LockWish& wish,
               const std::vector<std::string>& command, Wakeups& wakeups) {
  const TakeLock request = RequestOf(wish, wakeups);
  Supervisor supervisor;
  const auto grace = std::chrono::nanoseconds(request.options.ttl) / kGracesPerTtl;
  const Status forked = supervisor.Fork(command, grace, wakeups.mask_before());
  if (!forked.ok()) return FailToRun(kRunCommand, forked.message());

  std::promise<Reply<quorate::Grant>> promise;
  auto future = promise.get_future();
  std::stop_source cancel;
  quorate::Client client(endpoints, options);
  const auto on_reply = [&](Reply<quorate::Grant> reply) {
    promise.set_value(std::move(reply));
    wakeups.Ring();
  };
  client.Start(request, on_reply, {.stop = cancel.get_token()});
  int interrupted = 0;
  while (future.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    wakeups.Wait();
    if (const auto signal = wakeups.TakeSignal()) {
      interrupted = static_cast<int>(signal->ssi_signo);
      cancel.request_stop();
    }
  }
  Reply<quorate::Grant> grant = future.get();
  if (interrupted != 0) return 128 + interrupted;
  if (!grant.ok()) return FailToLock(kRunCommand, {static_cast<StatusCode>(grant.error().code), grant.error().text});

  Accompany(*grant, supervisor, wakeups);
  const std::optional<int> status = supervisor.Finish();
  if (!status) Remark(wish.name + " is lost: the command was ended");
  const Reply<quorate::Done> released = grant->Release();
  if (!released.ok())
    Remark((grant->lost().stop_requested() ? "" : "the lock is left to run out: ") + released.error().text);
  return status.value_or(kExitLockLost);
}

}  // namespace

int FailToLock(const std::string& command, const Status& status) {
  const int usual = Fail(command, {status.code(), Printable(status.message())});
  if (status.code() == StatusCode::kAlreadyExists) return kExitLockBusy;
  return status.code() == StatusCode::kAborted ? kExitDeadlock : usual;
}

int RunUnderLock(const ConnectionArguments& connection, const LockWish& wish, const std::vector<std::string>& command) {
  if (command.empty()) return FailToRun(kRunCommand, "wants a command: quorate locks run NAME -- COMMAND...");
  const Result<quorate::ClientOptions> options = LibraryOptions(connection);
  if (!options.ok()) return FailToRun(kRunCommand, options.status().message());
  Wakeups wakeups;
  const int status = AcquireLockAndRun(connection.endpoints, *options, wish, command, wakeups);
  if (status == 128 + SIGINT) wakeups.DieIfInterrupted();
  return status;
}

}  // namespace quorate::cli
