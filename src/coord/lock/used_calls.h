// UsedCalls: the numbers under which one session has asked for locks, so that none is granted twice.
//
// Kept by Locks. A plain value. Numbers rise, but threads and connections overtake each other: so it keeps runs of
// numbers, not the highest alone. Beyond kRunsMax the oldest gap is closed, and a call that late counts as ended.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace quorate::coord {

struct UsedCalls {
  static constexpr std::size_t kRunsMax = 256;
  struct Run {
    std::uint64_t first = 0, last = 0;
  };

  bool Has(std::uint64_t call) const {
    const std::size_t at = PlaceOf(call);
    return at < runs.size() && runs[at].first <= call;
  }
  // REQUIRES !Has(call)
  void Add(std::uint64_t call) {
    const std::size_t at = PlaceOf(call);
    runs.insert(runs.begin() + static_cast<std::ptrdiff_t>(at), {call, call});
    if (at + 1 < runs.size() && runs[at + 1].first == call + 1) JoinNext(at);
    if (at > 0 && runs[at - 1].last + 1 == call) JoinNext(at - 1);
    if (runs.size() > kRunsMax) JoinNext(0);
  }

  std::vector<Run> runs;  // ascending, with gaps between

 private:
  std::size_t PlaceOf(std::uint64_t call) const {
    const auto run = std::partition_point(runs.begin(), runs.end(), [call](const Run& one) { return one.last < call; });
    return static_cast<std::size_t>(run - runs.begin());
  }
  void JoinNext(std::size_t at) {
    runs[at].last = runs[at + 1].last;
    runs.erase(runs.begin() + static_cast<std::ptrdiff_t>(at) + 1);
  }
};

}  // namespace quorate::coord
