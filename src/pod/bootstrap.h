// Gives a pod the data directory of its member: by keeping the existing one, by creating a cluster, by joining one, or
// by restoring a backup. The functions block, and must run while no member is running. Invariants:
//  1. A pod with data starts even if the API server is unreachable, unless its cluster is to be recovered. A pod
//  without
//     data waits for the API server.
//  2. Only pod 0 creates an empty cluster. It does so only if the ClusterRecord names none and every other pod has
//     registered there without data.
//  3. A new cluster is written to the volume first, then to the ClusterRecord, and only then serves requests.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "pod/pod.h"
#include "pod/volume_recovery.h"

namespace quorate::cli::kubernetes {

// Returns when the volume holds a member that can run, or when termination is requested. Returns FAILED_PRECONDITION if
// the volume belongs to a different cluster than the record, unless a restore has replaced that cluster.
Status BootstrapVolume(Pod& pod, VolumeRecovery& recovery, TerminationSignal& termination);

// Opens the volume and restores a backup as a new cluster, which has pod 0 as its only member and replaces the recorded
// cluster. `from` is a snapshot, or a folder from which ChooseBackup takes one. Returns FAILED_PRECONDITION unless the
// StatefulSet is scaled to zero.
Status RestoreCluster(Pod& pod, const std::string& from, std::optional<Revision> bump, bool accept_loss);

}  // namespace quorate::cli::kubernetes
