// HashHistory keeps a replica's state hash at a few recent log indexes, so that two replicas can be compared at the
// same index while both go on applying entries.
//
// For each power of two it keeps the newest index that is an odd multiple of it. Every replica picks the same indexes,
// so two replicas that are n entries apart have an index in common that is at most about 4n entries old. Recording an
// entry costs one store. Not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/ids.h"

namespace quorate::replica {

struct HashPoint {
  LogIndex index;
  std::uint64_t hash = 0;
};

class HashHistory {
 public:
  void Record(HashPoint point) { slots_[std::countr_zero(point.index.value | kLargestStep)] = point; }

  // Returns `current` and the older points, newest first.
  std::vector<HashPoint> Points(HashPoint current) const {
    std::vector<HashPoint> points{current};
    for (const HashPoint& point : slots_) {
      if (point.index && point.index < current.index) points.push_back(point);
    }
    std::ranges::sort(points, std::greater(), [](const HashPoint& point) { return point.index.value; });
    return points;
  }

 private:
  static constexpr int kSlots = 24;
  static constexpr std::uint64_t kLargestStep = std::uint64_t{1} << (kSlots - 1);

  std::array<HashPoint, kSlots> slots_{};
};

}  // namespace quorate::replica
