// SharedSum: one reactor's hold on a number of bytes that all reactors of a port add to. Each tells the others its part
// in steps, so that small requests write to nothing that is shared.
//
// Used by Listener and its connections. Thread rule: each SharedSum its reactor's.
// Invariant: the own part counts exactly, that of each other reactor to within kStep.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

namespace quorate::net {

class SharedSum {
 public:
  static constexpr std::uint64_t kStep = 64 * 1024;

  void ShareWith(const SharedSum& other) { sum_ = other.sum_; }  // before either is used
  // The sum, now that this reactor has `own`.
  std::uint64_t Update(std::uint64_t local) {
    if (local >= published_ + kStep || local + kStep <= published_) {
      *sum_ += local - published_;  // modulo 2^64: it may be less
      published_ = local;
    }
    return *sum_ - published_ + local;
  }

 private:
  std::shared_ptr<std::atomic<std::uint64_t>> sum_ = std::make_shared<std::atomic<std::uint64_t>>(0);
  std::uint64_t published_ = 0;
};

}  // namespace quorate::net
