// WorkingMemory divides a node's free memory among the large requests of its spaces.
//
// Each space has a MemoryAccount. A large request reserves its memory there before it allocates it. An account may hold
// no more than remains free, so one space gets half of the free memory, two get a third each, and some is always left
// for another space and for the node itself.
//
// Any thread. A MemoryReservation is not thread-safe, but it may be released on any thread.

#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace quorate {

class WorkingMemory {
 public:
  // Even a node that is full serves requests of this size, so that its clients can find and delete data.
  static constexpr std::uint64_t kGuaranteedBytes = 4 << 20;

  // Reports how much memory the node has left now. The reservations count as allocated.
  void SetFreeBytes(std::uint64_t bytes) { size_bytes_ = bytes + reserved_bytes_; }

 private:
  friend class MemoryReservation;

  std::atomic<std::uint64_t> size_bytes_ = UINT64_MAX;
  std::atomic<std::uint64_t> reserved_bytes_ = 0;
};

class MemoryAccount {
 public:
  explicit MemoryAccount(std::shared_ptr<WorkingMemory> node) : node_(std::move(node)) {}

  const std::shared_ptr<WorkingMemory>& node() const { return node_; }
  std::uint64_t reserved_bytes() const { return reserved_bytes_; }

 private:
  friend class MemoryReservation;

  const std::shared_ptr<WorkingMemory> node_;
  std::atomic<std::uint64_t> reserved_bytes_ = 0;
};

class MemoryReservation {
 public:
  explicit MemoryReservation(std::shared_ptr<MemoryAccount> account) : account_(std::move(account)) {}
  ~MemoryReservation() { Set(0); }
  MemoryReservation(const MemoryReservation&) = delete;
  MemoryReservation& operator=(const MemoryReservation&) = delete;

  // Returns false, and changes nothing, if the account may not grow by that much.
  [[nodiscard]] bool TryResize(std::uint64_t bytes) {
    if (bytes > bytes_) {
      const WorkingMemory& node = *account_->node_;
      const std::uint64_t account_bytes = account_->reserved_bytes_ + (bytes - bytes_);
      const std::uint64_t node_bytes = node.reserved_bytes_ + (bytes - bytes_);
      const bool is_guaranteed = account_bytes <= WorkingMemory::kGuaranteedBytes;
      if (!is_guaranteed && node_bytes + account_bytes > node.size_bytes_) return false;
    }
    Set(bytes);
    return true;
  }

  void ShrinkTo(std::uint64_t bytes) { Set(std::min(bytes, bytes_)); }

  std::uint64_t bytes() const { return bytes_; }
  bool is_alone_in_account() const { return account_->reserved_bytes() <= bytes_; }

 private:
  void Set(std::uint64_t bytes) {
    const std::uint64_t change = bytes - std::exchange(bytes_, bytes);  // A decrease wraps around.
    account_->reserved_bytes_ += change;
    account_->node_->reserved_bytes_ += change;
  }

  const std::shared_ptr<MemoryAccount> account_;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate
