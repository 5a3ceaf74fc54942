// SharedSum is one thread's view of a byte count to which all threads that serve a port contribute. Each thread
// publishes its part only after it has changed by kStep, so small requests do not write to shared memory. A thread sees
// its own part exactly, and each other thread's part to within kStep.
//
// Each thread must use its own SharedSum.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

namespace quorate::net {

class SharedSum {
 public:
  static constexpr std::uint64_t kStep = 64 * 1024;

  void ShareWith(const SharedSum& other) { sum_ = other.sum_; }  // Call before either object is used.
  // Sets this thread's part to `local` and returns the total.
  std::uint64_t Update(std::uint64_t local) {
    if (local >= published_ + kStep || local + kStep <= published_) {
      *sum_ += local - published_;  // Wraps modulo 2^64 if the part has shrunk.
      published_ = local;
    }
    return *sum_ - published_ + local;
  }

 private:
  std::shared_ptr<std::atomic<std::uint64_t>> sum_ = std::make_shared<std::atomic<std::uint64_t>>(0);
  std::uint64_t published_ = 0;
};

}  // namespace quorate::net
