// RecoveryOffer says how far the replicas on one pod's volume reach. The pods exchange their offers through the
// ClusterRecord, and all derive the same source from them. The functions do no I/O and may run on any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/restore/directory_set.h"
#include "base/ids.h"
#include "pod/pod_names.h"

namespace quorate::cli::kubernetes {

struct RecoveryOffer {
  ClusterId cluster;
  std::uint64_t attempt = 0;  // Differs for each start of the pod.
  // Empty if the volume has no usable data of the cluster. The encoding keeps only the name, the position,
  // and whether the replica is quarantined or has a loss.
  server::ReplicaReports replicas;
};
using RecoveryOffers = std::map<int, RecoveryOffer>;  // By ordinal.

// A ConfigMap holds only 1 MiB, so the text has `default` and a limited number of other spaces.
std::string EncodeOffer(const RecoveryOffer& offer);
std::optional<RecoveryOffer> DecodeOffer(std::string_view text);

// Returns the pod with the best replica of `default`. Among equals, it returns the one that has the best replica of the
// most spaces, and then the first. Returns nullopt if no pod has `default`.
std::optional<int> ChooseSource(const RecoveryOffers& offers);

// Returns a line for each space of which another pod has more than `source`, with the command that restores it.
// `volume` is the path at which every pod mounts its volume.
std::vector<std::string> DescribeBetterReplicas(const RecoveryOffers& offers, int source, const PodNames& names,
                                                const std::string& volume);

}  // namespace quorate::cli::kubernetes
