// Rebuilds the latest state of a cluster from copies of its members' data directories, such as volume snapshots.
//
// The copies may be from different moments, so they cannot simply be started: the members would find each other rolled
// back, and the revisions since then would be used again. Each space therefore comes from the copy that has most of it,
// and the result becomes a new cluster. The order of the directories does not matter. The functions block.
#pragma once

#include <map>
#include <string>
#include <tuple>

#include "backup/restore/rebuild.h"

namespace quorate::server {

// Of two replicas of a space, the one with the higher rank is the better source. A known loss only breaks a tie,
// because a replica that has lost its last writes can still be ahead of an older copy.
inline auto SourceRank(const RebuiltSpaceReport& replica) {
  return std::tuple(static_cast<bool>(replica.last_index), !replica.quarantined, replica.term, replica.last_index,
                    replica.loss.empty());
}

// Loads the spaces from options.from_data_dirs. Returns FAILED_PRECONDITION for a directory that does not belong to
// options.latest_of_cluster. That a directory was rolled back is no loss, because that is true of every copy.
Status LoadDirectorySet(const RestoreOptions& options, Rebuild* rebuild);

// Returns how far the replica of each space in the table of `directory` reaches. The result is empty if the directory
// has nothing of `default`. `scratch` is a temporary directory.
using ReplicaReports = std::map<GroupId, RebuiltSpaceReport>;
Result<ReplicaReports> InspectDirectory(const std::string& directory, ClusterId cluster, const std::string& scratch);

}  // namespace quorate::server
