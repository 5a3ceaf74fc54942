// Options selects the keys of a plan, and says what may be done with them. A plain value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "coord/changes/change_list.h"

namespace quorate::cli::undo {

inline constexpr Revision kNoEnd = INT64_MAX;

struct Options {
  std::string key;
  bool prefix = false;
  std::string_view kind = coord::kKeyKind;  // The data model, by its name in the journal.
  // Shell patterns, in which * also matches a slash. A key must match one of the first, if there are any, and none of
  // the second.
  std::vector<std::string> patterns = {}, excluded_patterns = {};
  std::string first_key = {}, end_key = {};  // A key must also lie in this range. An empty end is unbounded.
  // Only the changes up to this revision, and only those by this caller, are to be undone.
  Revision until = kNoEnd;
  std::string caller = {};

  bool revert_changed = false, remove_created = false, restore_sequential = false;
  bool original_values = false;  // A deleted key gets its value at the target, and not its last one.

  std::vector<std::string> fences = {};  // Fencing tokens, for znodes and Consul's keys.
  std::string reason = {};               // The journal records the writes with this word.

  bool has_filters() const {
    return !patterns.empty() || !excluded_patterns.empty() || !first_key.empty() || !end_key.empty();
  }
  bool selects_changes() const { return until != kNoEnd || !caller.empty(); }
  bool overwrites() const { return revert_changed || remove_created; }
  bool Selects(const std::string& candidate) const;
  // Returns true if `key` and `prefix` select all of a range, as the journal describes one. It ignores the filters.
  bool CoversRange(const std::string& first, const std::string& end) const;
};

}  // namespace quorate::cli::undo
