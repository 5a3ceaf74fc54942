// Resizing: which changes take the cluster from the members that it has to the pods that there are to be.
//
// Called by the leader's steward. Pure. Invariants:
//  1. A member goes when its ordinal is beyond `replicas` or its pod has lost its data, never because it is away.
//  2. One voter goes at a time, and only if most of the others answer.
//  3. No replicas is a cluster switched off: nothing changes. Members that are no pods of the set are left alone.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "cli/kubernetes/pod_names.h"

namespace quorate::cli::kubernetes {

struct MembershipState {  // the cluster as one member sees it
  bool has_leader = false;
  bool is_leader = false;        // and has executed all that was decided before
  bool in_joint_config = false;  // from one set of voters to another
  std::map<ReplicaId, env::HostPort> members;
  std::set<ReplicaId> removed;
  std::set<ReplicaId> voters;
  std::set<ReplicaId> reachable;  // itself among them

  // The vote of nobody who was removed still counts.
  bool IsStable() const;
  friend bool operator==(const MembershipState&, const MembershipState&) = default;
};

struct MemberChange {
  int ordinal = 0;
  ReplicaId to_remove, to_add;  // one of them may be 0
  friend bool operator==(const MemberChange&, const MemberChange&) = default;
};

// Any one of them is safe now; the most urgent first. `pods` is the record's, read after `standing` was seen: so a
// change that comes too late names a member that is gone or an address that is taken, and is refused.
std::vector<MemberChange> SafeMemberChanges(const MembershipState& state, const PodNames& names, int replicas,
                                            const std::map<int, ReplicaId>& pods);

}  // namespace quorate::cli::kubernetes
