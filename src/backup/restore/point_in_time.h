// Rebuilds the spaces of a cluster as they were at an earlier time, from a backup and the logs of stopped members. Each
// space comes from the member that has most of it, without the entries that never committed (uncommitted_entries.h).
// The order of the directories does not matter.
//
// A time means the same in all spaces, as far as their leaders' clocks agree. A revision belongs to one space. The
// other spaces are then taken at the last moment at which that space had the revision. The functions block.
#pragma once

#include <string>

#include "backup/restore/rebuild.h"

namespace quorate::server {

// Loads the spaces at options.to_wall_ns, or at the revision options.to_revision of `space`. Returns OUT_OF_RANGE if
// that point lies before the backup or after the logs, and FAILED_PRECONDITION for sources from different clusters.
Status LoadPointInTime(const RestoreOptions& options, const std::string& space, Rebuild* rebuild);

// The points that a restore can go to. The entries and revisions are those of `default`.
struct RestoreRange {
  LogIndex first, last;
  std::int64_t first_wall_ns = 0, last_wall_ns = 0;
  Revision from_revision = 0, to_revision = 0;
  std::string gap;         // Why the log goes back no further.
  std::string log_damage;  // Not empty if the range ends at damage in the log.
  RebuildReport latest;    // What a restore to the end of the range would contain.
};
Result<RestoreRange> ShowRestoreRange(const RestoreOptions& options, const std::string& scratch);

}  // namespace quorate::server
