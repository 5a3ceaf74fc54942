// SegmentPins tracks the oldest log segment that each group still needs. It keeps the groups sorted by that segment, so
// the log can find removable segments without visiting every group. Not thread-safe.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "wal/format.h"

namespace quorate::wal {

class SegmentPins {
 public:
  // Sets the oldest segment that `group` needs. Zero means that it needs none.
  void Update(GroupId group, SegmentNumber oldest) {
    if (const auto existing = by_group_.find(group.value); existing != by_group_.end()) {
      if (existing->second == oldest) return;
      by_segment_.erase({existing->second, group});
      by_group_.erase(existing);
    }
    if (oldest == 0) return;
    by_group_.emplace(group.value, oldest);
    by_segment_.emplace(oldest, group);
  }

  // Returns the oldest pinned segment, or UINT32_MAX if none is pinned.
  SegmentNumber oldest() const { return by_segment_.empty() ? UINT32_MAX : by_segment_.begin()->first; }
  std::vector<GroupId> GroupsPinningUpTo(SegmentNumber last) const {
    std::vector<GroupId> groups;
    for (auto at = by_segment_.begin(); at != by_segment_.end() && at->first <= last; ++at)
      groups.push_back(at->second);
    return groups;
  }

 private:
  absl::flat_hash_map<std::uint64_t, SegmentNumber> by_group_;
  std::set<std::pair<SegmentNumber, GroupId>> by_segment_;
};

}  // namespace quorate::wal
