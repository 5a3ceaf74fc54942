// QuotaPool is a node-wide limit, and QuotaShare is one space's usage of it. A share may grow while it holds less than
// the pool has free. One greedy space therefore gets half of the pool, two get a third each, and some capacity always
// remains for another space.
//
// A share is not thread-safe. A pool may be used from any thread, so concurrent acquisitions can exceed its size. A
// pool must outlive its shares.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/check.h"

namespace quorate::spaces {

struct QuotaPool {
  const std::uint64_t size;
  const std::uint64_t guaranteed = 0;  // Each share may use this much even if the pool is exhausted.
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
    CHECK(amount <= used_) << "a share of " << used_ << " releases " << amount;
    used_ -= amount;
    pool_.used -= amount;
  }
  std::uint64_t used() const { return used_; }

 private:
  QuotaPool& pool_;
  std::uint64_t used_ = 0;
};

}  // namespace quorate::spaces
