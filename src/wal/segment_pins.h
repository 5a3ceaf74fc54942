// Holders: the groups in the order of the oldest segment that each keeps alive, so that who asks what can go looks at
// no group that holds nothing.
//
// Owned by the log, which tells it of each change of a group's index. Thread rule: the owner's thread.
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
  // `oldest` 0: the group holds none.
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

  // Beyond every segment when nobody holds one.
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
