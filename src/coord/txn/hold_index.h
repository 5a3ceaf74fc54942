// HoldIndex: who holds what. Two holds are at odds when they have a key in common and one of them is alone.
//
// Used by Intents and Claims. Thread rule: the owner's thread. What it answers follows from what is in it, not from
// the order in which that came. Single keys are looked up; ranges, which are rare, are walked.
#pragma once

#include <compare>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "coord/txn/messages.h"

namespace quorate::coord::across {

// [key, end) as in RangeRequest.
bool Covers(std::string_view key, std::string_view end, std::string_view one);
bool Overlap(std::string_view key, std::string_view end, std::string_view other_key, std::string_view other_end);

class HoldIndex {
 public:
  // `holds` stay where they are until they are removed.
  void Add(const AttemptId& owner, const Holds& holds);
  void Remove(const AttemptId& owner, const Holds& holds);
  std::vector<AttemptId> AtOddsWith(const Holds& wanted) const;  // ascending, each once

 private:
  struct Entry {
    Hold::Of of;
    std::string_view key;
    std::string_view end = {};
    bool alone = false;
    AttemptId owner = {};
    auto operator<=>(const Entry&) const = default;
  };
  absl::btree_set<Entry>& SetOf(const Hold& hold) { return hold.end.empty() ? singles_ : ranges_; }

  absl::btree_set<Entry> singles_, ranges_;
};

}  // namespace quorate::coord::across
