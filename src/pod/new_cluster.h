// The steps that a restore from a backup and a recovery from volumes share. Both build a cluster of one member in the
// volume's next/, and then replace the ClusterRecord. The other pods set their data aside and join.
#pragma once

#include <optional>

#include "backup/restore/restore.h"
#include "pod/pod.h"

namespace quorate::cli::kubernetes {

// Returns options without a source. Each call leads to another cluster id.
server::RestoreOptions OptionsForNewCluster(const Pod& pod, std::optional<Revision> bump, bool accept_loss);

// Returns the record of the restored cluster, which replaces both the cluster in `record` and `old_cluster`.
ClusterRecord RecordOfNewCluster(const Pod& pod, const ClusterRecord& record, ClusterId old_cluster,
                                 const server::RestoreReport& restored);

}  // namespace quorate::cli::kubernetes
