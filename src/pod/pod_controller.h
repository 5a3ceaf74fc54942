// PodController runs alongside a pod's member, on its own thread. It keeps the pod's entry in the ClusterRecord up to
// date, and decides whether SIGTERM means a restart or a scale-down. On the leader, it also changes the membership to
// match the StatefulSet's `replicas` and the record (see resizing.h).
//
// The controller keeps no state that the next leader would need. The member keeps serving even if the API server is
// unreachable.
#pragma once

#include <chrono>

#include "base/result.h"
#include "pod/pod.h"
#include "pod/running_member.h"

namespace quorate::cli::kubernetes {

class PodController {
 public:
  PodController(const Pod& pod, MemberIdentity identity, RunningMember& member, TerminationSignal& termination)
      : pod_(pod), identity_(identity), member_(member), termination_(termination) {}

  // Returns when the member has exited, or after asking the member to stop.
  void Run();
  // Valid after Run. True if the record shows that this member was removed or its cluster replaced.
  bool superseded() const { return superseded_; }

 private:
  bool MayStop();
  Status Reconcile(const MembershipState& state);
  Status Resize(const MembershipState& state, const ClusterRecord& record, int replicas);
  // Returns an error that explains the fix if the cluster has no leader because too many pods were scaled away.
  Status CheckMajority(const MembershipState& state, const ClusterRecord& record, int replicas) const;

  const Pod& pod_;
  const MemberIdentity identity_;
  RunningMember& member_;
  TerminationSignal& termination_;
  std::chrono::steady_clock::time_point next_reconcile_;
  int failed_scale_reads_ = 0;  // Counted since SIGTERM.
  bool recorded_ = false;       // The record was seen to contain this member.
  bool leaving_ = false;        // The pod was scaled away and awaits its removal.
  bool superseded_ = false;
};

}  // namespace quorate::cli::kubernetes
