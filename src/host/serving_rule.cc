#include "host/serving_rule.h"

namespace quorate::host {

coord::ServingState ServingStateOf(coord::ServingState node, const ReplicaFacts& replica) {
  using coord::ServingState;
  if (replica.quarantined) return ServingState::kQuarantined;
  if (node != ServingState::kServing) return node;
  if (replica.deleted) return ServingState::kDeleted;
  // A replica that has stepped aside still serves stale reads, but the store of a joining one may be empty.
  if (replica.joining) return ServingState::kJoining;

  switch (replica.aside) {
    case replica::AsideReason::kMemory:
      return ServingState::kLacksMemory;
    case replica::AsideReason::kSnapshot:
      return ServingState::kAwaitsSnapshot;
    case replica::AsideReason::kDisk:
      return ServingState::kDiskDegraded;
    case replica::AsideReason::kCatchingUp:
      return ServingState::kCatchingUp;
    case replica::AsideReason::kNone:
      break;
  }

  if (replica.loads_snapshot) return ServingState::kLoadingSnapshot;
  return replica.votes_or_reads ? ServingState::kServing : ServingState::kNotVoter;
}

}  // namespace quorate::host
