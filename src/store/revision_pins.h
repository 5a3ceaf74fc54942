// RevisionPins lists the revisions that long reads still need. Compactor keeps their records, even after a compaction
// has hidden them from all other readers. Pins are local to one replica, and never affect how the log is applied.
//
// A pin ends with its owner. It is also dropped if it has delayed removal for kDelayMaxNs, or if it is the least
// recently used of more than kPinsMax. Not thread-safe, but an owner may be released on any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "base/time_units.h"

namespace quorate::store {

class RevisionPins {
 public:
  static constexpr std::size_t kPinsMax = 256;
  static constexpr std::uint64_t kDelayMaxNs = 300 * kSecond;

  // Returns whether `owner` has a pin that keeps `at` readable, and marks that pin as used.
  bool Use(const std::shared_ptr<const void>& owner, Revision at) {
    const auto found = std::ranges::find_if(pins_, [&](const Pin& pin) { return pin.owner.lock() == owner; });
    if (found == pins_.end() || at < found->revision) return false;
    std::rotate(found, found + 1, pins_.end());
    return true;
  }

  void Add(const std::shared_ptr<const void>& owner, Revision at) {
    DropEnded();
    if (pins_.size() == kPinsMax) pins_.erase(pins_.begin());
    pins_.push_back({owner, at});
    ++added_;
  }

  // Counts `duration_ns` against each pin below `compact_revision`.
  void ChargeDelay(Revision compact_revision, std::uint64_t duration_ns) {
    for (Pin& pin : pins_) {
      if (pin.revision < compact_revision) pin.delay_ns += duration_ns;
    }
    DropEnded();
  }

  Revision OldestNeeded(Revision compact_revision) const {
    Revision oldest = compact_revision;
    for (const Pin& pin : pins_) {
      if (!pin.owner.expired()) oldest = std::min(oldest, pin.revision);
    }
    return oldest;
  }

  std::uint64_t size() const {
    return std::ranges::count_if(pins_, [](const Pin& pin) { return !pin.owner.expired(); });
  }
  std::uint64_t added() const { return added_; }

 private:
  struct Pin {
    std::weak_ptr<const void> owner;
    Revision revision = 0;
    std::uint64_t delay_ns = 0;
  };

  void DropEnded() {
    std::erase_if(pins_, [](const Pin& pin) { return pin.owner.expired() || pin.delay_ns >= kDelayMaxNs; });
  }

  std::vector<Pin> pins_;  // The least recently used comes first.
  std::uint64_t added_ = 0;
};

}  // namespace quorate::store
