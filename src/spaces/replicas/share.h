// Pool and Share: a bound of the node, and one space's part of it. A space may take more while it has less than is
// free. So one that floods gets half, two get a third each, and there is always something left for the next.
//
// Thread rule: a share is its owner's, a pool any thread's: it may be overdrawn by what each takes at one moment. A
// pool outlives its shares.
#pragma once

#include <atomic>
#include <cstdint>

namespace quorate::fleet::remote {

struct Pool {
  const std::uint64_t size;
  const std::uint64_t least = 0;  // a space may have so much whatever the others have
  std::atomic<std::uint64_t> used = 0;
};

class Share {
 public:
  explicit Share(Pool& pool) : pool_(pool) {}
  ~Share() { pool_.used -= own_; }
  Share(const Share&) = delete;
  Share& operator=(const Share&) = delete;

  bool Has(std::uint64_t amount) const { return own_ + amount <= pool_.least || pool_.used + own_ < pool_.size; }
  void Acquire(std::uint64_t amount) {
    own_ += amount;
    pool_.used += amount;
  }
  void Give(std::uint64_t amount) {
    own_ -= amount;
    pool_.used -= amount;
  }
  std::uint64_t own() const { return own_; }

 private:
  Pool& pool_;
  std::uint64_t own_ = 0;
};

}  // namespace quorate::fleet::remote
