// LossWatchdog signals the loss of a lock if the client's thread has not done so in time, because one of the
// application's callbacks blocks that thread. The watchdog's own thread starts with the first lock, and runs no code of
// the application. Call Add on the client's thread, whose signal mask the watchdog inherits.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <vector>

namespace quorate::client {

struct LossSignal {
  std::atomic<std::chrono::nanoseconds> lost_at{};  // A BootTime.
  std::atomic<bool> handled = false;                // The client's thread has recorded the release or the loss.
  std::stop_source source;
};

class LossWatchdog {
 public:
  void Add(std::shared_ptr<LossSignal> signal);

 private:
  void Run(const std::stop_token& stop);

  std::mutex mutex_;  // Guards signals_.
  std::condition_variable_any added_;
  std::vector<std::shared_ptr<LossSignal>> signals_;
  std::jthread thread_;
};

}  // namespace quorate::client
