// Record: what the pods tell each other through their ConfigMap. Whoever may write there may become a member, so pods
// need no password of the cluster.
//
// Read and written by ApiServer. Plain values, no thread rule. Invariants:
//  1. `cluster` is written before the first member serves, and only a restore changes it.
//  2. A pod without data names an id that nobody has had. The cluster takes an id in once, so an entry that is read
//     again changes nothing, and no volume begins under an id that has voted.
//  3. `members` and `removed` may be late, but say nothing that was not decided.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "cli/kubernetes/pod_names.h"

namespace quorate::cli::kubernetes {

struct ClusterRecord {
  std::string resource_version;                // of the ConfigMap when it was read
  ClusterId cluster;                           // 0: not founded
  std::set<ClusterId> replaced_clusters;       // those that a restore has ended
  std::map<int, ReplicaId> pods;               // by each pod: which member it is, or asks to be
  std::map<ReplicaId, env::HostPort> members;  // by the leader
  std::set<ReplicaId> removed;                 // by the leader: those of `pods` that are no members any more
  friend bool operator==(const ClusterRecord&, const ClusterRecord&) = default;
};

using RecordData = std::map<std::string, std::string>;
RecordData EncodeRecord(const ClusterRecord& record, const PodNames& names);
// Keys of others are passed over. INVALID_ARGUMENT names one of ours that cannot be read.
Result<ClusterRecord> DecodeRecord(const RecordData& data, const PodNames& names);

}  // namespace quorate::cli::kubernetes
