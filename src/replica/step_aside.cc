#include "replica/step_aside.h"

#include "base/bug.h"
#include "consensus/quorum.h"

namespace quorate::replica {

void StepAsideRule::Evaluate(const consensus::Membership& members) {
  const auto others_have_quorum = [&](const auto& counts) {
    const auto vote = [&](ReplicaId voter) { return voter != self_ && counts(health_.of_peer(voter)) ? 1 : 0; };
    return consensus::Agreed<int>(members, vote) != 0;
  };
  const bool has_fault = health_.stage >= DiskStage::kFaulty;
  const auto is_proven = [](const PeerDisk& peer) { return peer.proven; };
  const auto can_serve = [has_fault](const PeerDisk& peer) { return peer.working && (has_fault || !peer.degraded); };

  const bool has_evidence = has_fault && others_have_quorum(is_proven);
  const bool steps_aside = has_evidence && health_.stage == DiskStage::kSevere;
  const bool stays_aside = stepped_aside_ && degraded() && others_have_quorum(can_serve);
  if (stepped_aside_ && !degraded()) catching_up_ = true;
  yields_leadership_ = has_evidence && !QUORATE_BUG(degraded_node_keeps_leading);
  stepped_aside_ = (steps_aside || stays_aside) && !QUORATE_BUG(degraded_node_keeps_clients);
}

}  // namespace quorate::replica
