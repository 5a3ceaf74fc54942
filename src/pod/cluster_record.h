// ClusterRecord is the state that the pods share through the ConfigMap NAME-cluster, where NAME is the StatefulSet.
// Write access to the ConfigMap authorizes a pod to become a member, so pods need no cluster password. The record is a
// plain value. Invariants:
//  1. `cluster` is written before the first member serves, and only a restore or a recovery changes it.
//  2. A pod without data requests a fresh member id. The cluster admits each id only once, so reading an entry twice
//     changes nothing, and an empty volume never starts under an id that has voted.
//  3. `members` and `removed` may be stale, but contain only committed changes.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "pod/pod_names.h"

namespace quorate::cli::kubernetes {

struct ClusterRecord {
  std::string resource_version;                // The ConfigMap's version when it was read.
  ClusterId cluster;                           // Zero until the cluster is created.
  std::set<ClusterId> replaced_clusters;       // Clusters that a restore has replaced.
  std::map<int, ReplicaId> pods;               // By ordinal. Each pod writes the member id that it has or requests.
  std::map<ReplicaId, env::HostPort> members;  // Peer addresses, written by the leader.
  std::set<ReplicaId> removed;                 // The ids in `pods` that were removed, written by the leader.
  std::map<int, std::string> offers = {};      // By ordinal. What each pod has for a recovery (volume_recovery.h).
  std::string recovery_report = {};            // For the operator. Set if a recovery has created `cluster`.
  friend bool operator==(const ClusterRecord&, const ClusterRecord&) = default;
};

using RecordData = std::map<std::string, std::string>;
RecordData EncodeRecord(const ClusterRecord& record, const PodNames& names);
// Ignores unknown keys. Returns INVALID_ARGUMENT, naming the key, if the value of a known key is malformed.
Result<ClusterRecord> DecodeRecord(const RecordData& data, const PodNames& names);

}  // namespace quorate::cli::kubernetes
