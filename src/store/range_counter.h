// RangeCounter counts the live keys of a range without visiting each key. Every page of a list reports how many keys
// remain, so a list that visited them would take quadratic time. Not thread-safe, even for const methods.
//
// The key space is divided into segments of adjacent keys. Each segment knows how many of its keys are live, and the
// last revision at which that number changed. A count at or after that revision uses the number. A count at an older
// revision visits the segment's keys once and caches the result, which can never change. If a range covers only part of
// a segment, that part is always visited.
//
// Segment boundaries depend on the order of writes and compactions, so they differ between replicas. Counts do not.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "base/ids.h"
#include "store/key_index.h"

namespace quorate::store {

class RangeCounter {
 public:
  // REQUIRES: `index` is empty, and each change to it after CountLoadedKeys is reported here.
  RangeCounter(const KeyIndex& index, std::size_t segment_keys_max);

  void CountLoadedKeys();  // Call it once, after KeyIndex::EndLoad.
  // Reports that the index has a new key. Call it after the insertion.
  void AddKey(const KeyHistory& history);
  // Reports that the newest record of a known key has deleted it or created it again.
  void ToggleKey(const KeyHistory& history);
  // Reports that compaction removes a key, which is not live at any readable revision.
  void RemoveKey(std::string_view key);

  // Returns the number of keys in the range that are live at `at`. Zero means the latest revision.
  std::int64_t Count(std::string_view key, std::string_view end, Revision at) const;
  // Returns the number of keys in the range that the index has, including the deleted ones.
  std::size_t CountEntries(std::string_view key, std::string_view end) const;

  // Returns the end of a first part of the range, or an empty string if that part is the whole range. To count the
  // part, Count visits at most `work_max` keys and segments, and the keys of three more segments.
  std::string FindChunkEnd(std::string_view key, std::string_view end, Revision at, std::size_t work_max) const;

 private:
  struct CachedCount {
    Revision at = 0;
    std::int64_t live = 0;
  };
  struct Segment {
    std::size_t keys = 0;  // Includes deleted keys that still have history.
    std::int64_t live = 0;
    Revision changed = 0;
    // The newest comes first. There are several, because API servers that start together list at different revisions.
    mutable std::array<CachedCount, 4> cache = {};

    std::optional<std::int64_t> KnownCount(Revision at) const;
  };
  struct Less {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const { return a < b; }
  };
  using Segments = absl::btree_map<std::string, Segment, Less>;

  Segments::iterator SegmentOf(std::string_view key) { return std::prev(segments_.upper_bound(key)); }
  std::int64_t CountByVisiting(std::string_view key, std::string_view end, Revision at) const;
  void Split(Segments::iterator segment);

  const KeyIndex& index_;
  const std::size_t segment_keys_max_;
  Segments segments_;  // By first key. The first segment starts at the empty key.
};

}  // namespace quorate::store
