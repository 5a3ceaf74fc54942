#include "client/library/loss_watchdog.h"

#include <utility>

#include "client/boot_time.h"

namespace quorate::client {
namespace {

// The client's thread has one interval to signal a loss. Two intervals must be less than a tenth of the shortest TTL.
constexpr auto kWatchdogInterval = std::chrono::milliseconds(50);

}  // namespace

void LossWatchdog::Add(std::shared_ptr<LossSignal> signal) {
  const std::lock_guard lock(mutex_);
  signals_.push_back(std::move(signal));
  if (signals_.size() == 1) added_.notify_one();
  if (!thread_.joinable()) thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
}

void LossWatchdog::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (!stop.stop_requested()) {
    added_.wait(lock, stop, [this] { return !signals_.empty(); });
    added_.wait_for(lock, stop, kWatchdogInterval, [] { return false; });
    std::erase_if(signals_, [now = BootTime()](const std::shared_ptr<LossSignal>& signal) {
      if (signal->handled) return true;
      if (now < signal->lost_at.load() + kWatchdogInterval) return false;
      std::thread([signal] { signal->source.request_stop(); }).detach();  // A std::stop_callback may block, too.
      return true;
    });
  }
}

}  // namespace quorate::client
