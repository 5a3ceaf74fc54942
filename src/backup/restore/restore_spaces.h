// The spaces of a cluster that is restored or recovered: each is a new group, placed on the new members.
//
// Called by restore.cc and cli/. Blocking; one thread. Invariants: all members that restore the same come to the same
// table, and that has no space without its state.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/restore_source.h"

namespace quorate::server {

struct SourceSpaceTable {
  coord::PlacementPolicy policy;
  std::vector<std::string> missing_spaces;  // its table has them, and `spaces` does not
};
Result<SourceSpaceTable> ReadSpaceTable(const SourceState& old);
// "a, b and 12 more"
std::string AbbreviateNames(const std::vector<std::string>& names);

// One for each of old.spaces. Where the members cannot give a space what it asks for, it begins with what they can.
std::vector<coord::Space> PlaceRestoredSpaces(const SourceState& old, const coord::PlacementPolicy& policy,
                                              const ServeConfig& config);
std::vector<replica::SnapshotRow> MakeSpaceTableRows(const std::vector<coord::Space>& spaces,
                                                     coord::PlacementPolicy policy);

}  // namespace quorate::server
