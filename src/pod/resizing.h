// Computes the membership changes that move the cluster toward the StatefulSet's desired pods. The code does no I/O and
// may run on any thread. Invariants:
//  1. A member is removed only if its ordinal is at least `replicas` or its pod has lost its data. Being unreachable is
//     not enough.
//  2. Members change one at a time. The cluster's guard (host/quorum_guards.h) refuses a change that would cost the
//     quorum.
//  3. Zero replicas means that the cluster is switched off, so nothing changes.
//  4. Members that are not pods of the StatefulSet are never changed.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "pod/pod_names.h"

namespace quorate::cli::kubernetes {

struct MembershipState {  // The cluster as one member sees it.
  bool has_leader = false;
  bool is_leader = false;        // Set only once the leader is also caught up.
  bool in_joint_config = false;  // The set of voters is changing.
  std::map<ReplicaId, env::HostPort> members;
  std::set<ReplicaId> removed;
  std::set<ReplicaId> voters;
  std::set<ReplicaId> connected;  // Includes this member.

  // Returns true if no change of voters is in progress, so that the vote of a removed member no longer counts.
  bool IsStable() const;
  friend bool operator==(const MembershipState&, const MembershipState&) = default;
};

struct MemberChange {
  int ordinal = 0;
  ReplicaId to_remove, to_add;  // One of them may be 0. If both are set, this is a replacement.
  friend bool operator==(const MemberChange&, const MemberChange&) = default;
};

// Returns the changes that are due, most urgent first. The caller must apply at most one of them. `pods` is
// ClusterRecord::pods, and must be read after `state`. An outdated change then names a member that is gone or an
// address that is taken, so the cluster rejects it.
std::vector<MemberChange> DueMemberChanges(const MembershipState& state, const PodNames& names, int replicas,
                                           const std::map<int, ReplicaId>& pods);

}  // namespace quorate::cli::kubernetes
