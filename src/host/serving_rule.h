// ServingStateOf combines what the node and one replica know into the replica's serving state. It is a pure function.
#pragma once

#include "coord/serving_state.h"
#include "replica/step_aside.h"

namespace quorate::host {

struct ReplicaFacts {
  bool quarantined = false;
  bool deleted = false;
  bool joining = false;        // A learner of the system group that has never caught up.
  bool votes_or_reads = true;  // It is a voter or a read replica.
  bool loads_snapshot = false;
  replica::AsideReason aside = replica::AsideReason::kNone;
};

// If several reasons apply, returns the one that allows least. `node` is kServing unless the node holds its clients.
coord::ServingState ServingStateOf(coord::ServingState node, const ReplicaFacts& replica);

}  // namespace quorate::host
