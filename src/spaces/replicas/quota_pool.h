// Pool and Share: a bound of the node, and one space's part of it. A space may take more while it has less than is
// free. So one that floods gets half, two get a third each, and there is always something left for the next.
//
// Thread rule: a share is its owner's, a pool any thread's: it may be overdrawn by what each takes at one moment. A
// pool outlives its shares.
#pragma once

#include <atomic>
#include <cstdint>

namespace quorate::spaces::forwarding {

struct QuotaPool {
  const std::uint64_t size;
  const std::uint64_t guaranteed = 0;  // a space may have so much whatever the others have
  std::atomic<std::uint64_t> used = 0;
};

class QuotaShare {
 public:
  explicit QuotaShare(QuotaPool& pool) : pool_(pool) {}
  ~QuotaShare() { pool_.used -= used_; }
  QuotaShare(const QuotaShare&) = delete;
  QuotaShare& operator=(const QuotaShare&) = delete;

  bool CanAcquire(std::uint64_t amount) const {
    return used_ + amount <= pool_.guaranteed || pool_.used + used_ < pool_.size;
  }
  void Acquire(std::uint64_t amount) {
    used_ += amount;
    pool_.used += amount;
  }
  void Release(std::uint64_t amount) {
    used_ -= amount;
    pool_.used -= amount;
  }
  std::uint64_t used() const { return used_; }

 private:
  QuotaPool& pool_;
  std::uint64_t used_ = 0;
};

}  // namespace quorate::spaces::forwarding
