// Steward: what a pod does beside its member. It keeps its entry in the record true and decides what SIGTERM means; the
// leader's also changes the members as `replicas` and the record say (resizing.h).
//
// Made by command.cc for each run of a member. Thread rule: a thread of its own. It keeps nothing that the next
// leader's would miss, and the member serves whether or not the API server answers.
#pragma once

#include <chrono>

#include "base/result.h"
#include "cli/kubernetes/pod.h"
#include "cli/kubernetes/running_member.h"

namespace quorate::cli::kubernetes {

class PodController {
 public:
  PodController(const Pod& pod, MemberIdentity identity, RunningMember& member, TerminationSignal& termination)
      : pod_(pod), identity_(identity), member_(member), termination_(termination) {}

  // Until the member has ended, or was told to.
  void Run();
  // After Run: the record says that this member, or its cluster, is over.
  bool superseded() const { return superseded_; }

 private:
  bool MayStop();
  Status Reconcile(const MembershipState& state);
  Status Resize(const MembershipState& state, const ClusterRecord& record, int replicas);
  Status CheckMajority(const MembershipState& state, const ClusterRecord& record, int replicas) const;

  const Pod& pod_;
  const MemberIdentity identity_;
  RunningMember& member_;
  TerminationSignal& termination_;
  std::chrono::steady_clock::time_point next_reconcile_;  // the next round
  int failed_scale_reads_ = 0;                            // questions for `replicas` since SIGTERM
  bool recorded_ = false;                                 // the record was seen to know this member
  bool leaving_ = false;
  bool superseded_ = false;
};

}  // namespace quorate::cli::kubernetes
