// KeyRanges: what a user may read, or write: the ranges of all permissions together, merged, so that one is asked for
// that several cover only together.
//
// Built by Auth, and by KvExecutor for the deletions of a transaction. Thread rule: plain value. Invariant: ranges are
// sorted, disjoint and do not touch.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace quorate::coord {

class KeyRanges {
 public:
  // [key, end) as in Permission. A range with nothing in it adds nothing.
  void Add(std::string_view key, std::string_view end);
  // Whether all of [key, end) is covered. Of a range with nothing in it, whether `key` is.
  bool Cover(std::string_view key, std::string_view end) const;
  bool empty() const { return ends_.empty(); }

 private:
  std::map<std::string, std::string, std::less<>> ends_;  // by beginning; an empty end is open
};

}  // namespace quorate::coord
