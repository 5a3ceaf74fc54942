// Builds the space table of a restored or recovered cluster. Each space becomes a new group, whose replicas are placed
// on the new members.
//
// The result is deterministic, so all members that restore the same source get the same table. The table lists only
// spaces whose state is part of the source.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/restore_source.h"

namespace quorate::server {

struct SourceSpaceTable {
  coord::PlacementPolicy policy;
  std::vector<std::string> missing_spaces;  // In the old table, but not in SourceState::spaces.
};
// Reads the placement policy from the old space table, and lists the spaces whose state the source lacks.
Result<SourceSpaceTable> ReadSpaceTable(const SourceState& old);
// Joins the first 20 names, and abbreviates the rest, as in "a, b and 12 more".
std::string AbbreviateNames(const std::vector<std::string>& names);

// Returns a row for each element of old.spaces. If the new members cannot satisfy a space's placement settings, the
// space starts on the members that are available.
std::vector<coord::Space> PlaceRestoredSpaces(const SourceState& old, const coord::PlacementPolicy& policy,
                                              const ServeConfig& config);
std::vector<replica::SnapshotRow> MakeSpaceTableRows(const std::vector<coord::Space>& spaces,
                                                     coord::PlacementPolicy policy);

}  // namespace quorate::server
