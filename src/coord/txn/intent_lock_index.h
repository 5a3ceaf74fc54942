// HoldIndex: who holds what. Two holds are at odds when they have a key in common and one of them is alone.
//
// Used by Intents and Claims. Thread rule: the owner's thread. What it answers follows from what is in it, not from
// the order in which that came. Single keys are in one index. Ranges, which are rare, are kept for each owner. Both
// sides of a comparison are merged first, so its cost is the sum of their sizes and not the product.
#pragma once

#include <compare>
#include <map>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

// [key, end) as in RangeRequest.
bool Covers(std::string_view key, std::string_view end, std::string_view point);
bool Overlap(std::string_view key, std::string_view end, std::string_view other_key, std::string_view other_end);
// Returns the end of the union of two ranges that overlap.
std::string_view LaterEnd(std::string_view end, std::string_view other_end);

class IntentLockIndex {
 public:
  // `holds` are all that the owner has. They stay where they are until they are removed.
  void Add(const AttemptId& owner, const IntentLocks& locks);
  void Remove(const AttemptId& owner, const IntentLocks& locks);
  std::vector<AttemptId> FindConflicts(const IntentLocks& requested) const;  // ascending, each once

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
    std::string_view key, end;  // as in RangeRequest
    auto operator<=>(const Span&) const = default;
  };
  using Spans = std::vector<Span>;  // sorted, disjoint and not empty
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
