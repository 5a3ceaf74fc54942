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

namespace quorate::coord::across {

// [key, end) as in RangeRequest.
bool Covers(std::string_view key, std::string_view end, std::string_view one);
bool Overlap(std::string_view key, std::string_view end, std::string_view other_key, std::string_view other_end);
// Returns the end of the union of two ranges that overlap.
std::string_view LaterEnd(std::string_view end, std::string_view other_end);

class IntentLockIndex {
 public:
  // `holds` are all that the owner has. They stay where they are until they are removed.
  void Add(const AttemptId& owner, const IntentLocks& locks);
  void Remove(const AttemptId& owner, const IntentLocks& locks);
  std::vector<AttemptId> AtOddsWith(const IntentLocks& wanted) const;  // ascending, each once

 private:
  struct Entry {
    IntentLock::Of of;
    std::string_view key;
    bool alone = false;
    AttemptId owner = {};
    auto operator<=>(const Entry&) const = default;
  };
  struct Span {
    IntentLock::Of of;
    std::string_view key, end;  // as in RangeRequest
    auto operator<=>(const Span&) const = default;
  };
  using Spans = std::vector<Span>;  // sorted, disjoint and not empty
  struct MergedLocks {
    Spans shared, alone;
  };

  static MergedLocks Merge(const IntentLocks& locks, bool with_single_keys);
  static void SortAndJoin(Spans* spans);
  static bool Intersect(const Spans& some, const Spans& others);

  absl::btree_set<Entry> singles_;
  std::map<AttemptId, MergedLocks> ranges_;
};

}  // namespace quorate::coord::across
