// MemberRotation chooses the member that a client uses, and the pause before it tries again, for any protocol. The
// client stays with one member until that fails, and then takes the next. It pauses only after a whole round of
// failures. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <random>
#include <utility>
#include <vector>

#include "base/time_units.h"

namespace quorate::client {

struct RotationOptions {
  std::size_t first = 0;   // The index of the first member to use, modulo their number.
  bool backwards = false;  // If some clients set this, those of a dead member do not all move to the same one.
  std::uint64_t pause_ns = 100 * kMillisecond;  // After the first failed round.
  std::size_t doublings_max = 0;                // This many further rounds each double the pause.
};

template <class Member>
class MemberRotation {
 public:
  // An empty rotation has no current member.
  explicit MemberRotation(std::vector<Member> members = {}, const RotationOptions& options = {})
      : members_(std::move(members)), options_(options), index_(members_.empty() ? 0 : options.first % size()) {}

  const std::vector<Member>& members() const { return members_; }
  std::size_t size() const { return members_.size(); }
  std::size_t index() const { return index_; }
  const Member& current() const { return members_[index_]; }
  // Returns the member that follows `member`, or the first one if `member` is no longer listed.
  const Member& After(const Member& member) const {
    const auto found = std::ranges::find(members_, member);
    return members_[found == members_.end() ? 0 : IndexAfter(found - members_.begin())];
  }

  // Moves to the next member, and returns the time to wait before using it. Within a round, that is zero.
  std::uint64_t FailOver() {
    index_ = IndexAfter(index_);
    if (++failures_ % size() != 0) return 0;
    const std::uint64_t pause_ns = options_.pause_ns << std::min(failed_rounds() - 1, options_.doublings_max);
    return pause_ns - std::random_device()() % (pause_ns / 2);  // Clients that failed together return apart.
  }
  std::size_t failed_rounds() const { return failures_ / size(); }
  void ResetBackoff() { failures_ = 0; }

  // Replaces the members, and moves to `preferred` if it is among them.
  void Assign(std::vector<Member> members, const Member& preferred) {
    index_ = static_cast<std::size_t>(std::ranges::find(members, preferred) - members.begin()) % members.size();
    members_ = std::move(members);
  }

 private:
  std::size_t IndexAfter(std::size_t index) const { return (index + (options_.backwards ? size() - 1 : 1)) % size(); }

  std::vector<Member> members_;
  RotationOptions options_;
  std::size_t index_;
  std::size_t failures_ = 0;  // Since the last ResetBackoff.
};

}  // namespace quorate::client
