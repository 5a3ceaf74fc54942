// Arrival: how a pod comes by its member's data directory. It has one, founds the cluster, joins it, or restores it.
//
// Called by command.cc while no member runs. Thread rule: blocking. Invariants:
//  1. A pod with data starts whether or not the API server answers; one without does nothing before it has.
//  2. Only pod 0 founds, when the record names no cluster and every other pod has said that it has no data.
//  3. A new cluster is on the volume before it is in the record, and in the record before it serves.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "cli/kubernetes/pod.h"

namespace quorate::cli::kubernetes {

// Returns when the volume has a member to run, or `termination` is asked for. FAILED_PRECONDITION: it has one of a
// cluster that the record does not know.
Status BootstrapVolume(Pod& pod, TerminationSignal& termination);

// Opens the volume, and makes pod 0 the first member of a new cluster in place of the recorded one. `from` is a
// snapshot, or a folder of which the newest is taken. FAILED_PRECONDITION: the StatefulSet has pods.
Status RestoreCluster(Pod& pod, const std::string& from, std::optional<Revision> bump);

}  // namespace quorate::cli::kubernetes
