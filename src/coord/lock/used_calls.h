// UsedCalls is the set of call numbers that one session has used to acquire locks. It ensures that a retried request is
// not granted twice.
//
// A client's call numbers increase, but requests from different threads and connections can arrive out of order. The
// set therefore stores runs of consecutive numbers, and not only the highest number. Beyond kRunsMax runs the oldest
// gap is closed, and a request from that gap counts as already ended. Not thread-safe.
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
    const std::size_t index = RunIndexOf(call);
    return index < runs.size() && runs[index].first <= call;
  }
  // REQUIRES !Has(call)
  void Add(std::uint64_t call) {
    const std::size_t index = RunIndexOf(call);
    runs.insert(runs.begin() + static_cast<std::ptrdiff_t>(index), {call, call});
    if (index + 1 < runs.size() && runs[index + 1].first == call + 1) MergeWithNext(index);
    if (index > 0 && runs[index - 1].last + 1 == call) MergeWithNext(index - 1);
    if (runs.size() > kRunsMax) MergeWithNext(0);
  }

  std::vector<Run> runs;  // Ascending, with a gap between neighbors.

 private:
  std::size_t RunIndexOf(std::uint64_t call) const {
    const auto run =
        std::partition_point(runs.begin(), runs.end(), [call](const Run& candidate) { return candidate.last < call; });
    return static_cast<std::size_t>(run - runs.begin());
  }
  void MergeWithNext(std::size_t index) {
    runs[index].last = runs[index + 1].last;
    runs.erase(runs.begin() + static_cast<std::ptrdiff_t>(index) + 1);
  }
};

}  // namespace quorate::coord
