// Retry is the one way in which a command repeats a request or polls for a state. It blocks the calling thread, and is
// not thread-safe.
//
//   const bool is_up = Retry({.pause = 100ms, .timeout = 30s, .stop = Interrupted}).Until([&] { return IsUp(); });
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>
#include <utility>

namespace quorate::client {

// Sleeps for `duration`. Returns false, and ends early, if `stop` is set and returns true.
inline bool SleepUnless(const std::function<bool()>& stop, std::chrono::duration<double> duration) {
  constexpr std::chrono::duration<double> kStopPollInterval = std::chrono::milliseconds(50);
  const auto start = std::chrono::steady_clock::now();
  while (!stop || !stop()) {
    const std::chrono::duration<double> remaining = duration - (std::chrono::steady_clock::now() - start);
    if (remaining.count() <= 0) return true;
    std::this_thread::sleep_for(std::min(remaining, kStopPollInterval));
  }
  return false;
}

class Retry {
 public:
  struct Options {
    std::chrono::duration<double> pause;                                           // Between two attempts.
    std::chrono::duration<double> timeout = std::chrono::duration<double>::max();  // Counts from the construction.
    std::int64_t attempts_max = INT64_MAX;
    std::function<bool()> stop = nullptr;  // If it returns true, no further attempt is made.
  };

  explicit Retry(Options options) : options_(std::move(options)) {}

  // Call this after a failed attempt. Returns true after the pause, or false if no further attempt is to be made.
  bool Pause() {
    const bool is_exhausted = ++attempts_ >= options_.attempts_max || elapsed() >= options_.timeout;
    return !is_exhausted && SleepUnless(options_.stop, options_.pause);
  }

  // Repeats `attempt` until `is_final` accepts its result, or until Pause gives up. Returns the last result.
  template <class Attempt, class IsFinal = std::identity>
  auto Until(const Attempt& attempt, const IsFinal& is_final = {}) {
    for (;;) {
      auto result = attempt();
      if (std::invoke(is_final, result) || !Pause()) return result;
    }
  }

  std::chrono::duration<double> elapsed() const { return std::chrono::steady_clock::now() - start_; }

 private:
  const Options options_;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::int64_t attempts_ = 0;
};

}  // namespace quorate::client
