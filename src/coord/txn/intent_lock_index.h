// IntentLockIndex finds the owners whose intent locks conflict with a set of requested locks. Two locks conflict if
// they have the same target, share a key, and at least one of them is exclusive.
//
// Locks on single keys are in one ordered index. Range locks are rare and are stored per owner. Both sides of a
// comparison are sorted and merged first, so its cost grows with the sum of their sizes and not with the product.
// Results depend only on the contents of the index and not on the insertion order, so they are equal on all replicas.
//
// Not thread-safe.
#pragma once

#include <compare>
#include <map>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

// These functions interpret [key, end) as RangeRequest does.
bool Covers(std::string_view key, std::string_view end, std::string_view point);
bool Overlap(std::string_view key, std::string_view end, std::string_view other_key, std::string_view other_end);
// Returns the end of the union of two ranges that overlap.
std::string_view LaterEnd(std::string_view end, std::string_view other_end);

class IntentLockIndex {
 public:
  // `locks` must be all locks of `owner`. The index keeps views into them, so they must not move until Remove.
  void Add(const AttemptId& owner, const IntentLocks& locks);
  void Remove(const AttemptId& owner, const IntentLocks& locks);
  std::vector<AttemptId> FindConflicts(const IntentLocks& requested) const;  // Sorted, without duplicates.

 private:
  struct Entry {
    IntentLock::Target target;
    std::string_view key;
    bool exclusive = false;
    AttemptId owner = {};
    auto operator<=>(const Entry&) const = default;
  };
  struct Span {
    IntentLock::Target target;
    std::string_view key, end;  // As in RangeRequest.
    auto operator<=>(const Span&) const = default;
  };
  using Spans = std::vector<Span>;  // Sorted and disjoint. No span is empty.
  struct MergedLocks {
    Spans shared, exclusive;
  };

  static MergedLocks Merge(const IntentLocks& locks, bool with_single_keys);
  static void SortAndMerge(Spans* spans);
  static bool Intersect(const Spans& left, const Spans& right);

  absl::btree_set<Entry> single_keys_;
  std::map<AttemptId, MergedLocks> ranges_;
};

}  // namespace quorate::coord::cross_space
