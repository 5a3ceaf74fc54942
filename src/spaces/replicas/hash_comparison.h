// Decides from the state hashes of a group's replicas whether the local replica has diverged. Plain values and a pure
// function; ReplicaAuditor collects the hashes.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "replica/hash_history.h"

namespace quorate::spaces {

struct LocalHashes {
  std::vector<replica::HashPoint> points;  // Newest first. Empty while the replica loads a snapshot.
  std::vector<ReplicaId> voters;           // Empty while the voters change.
  LogIndex contradicted_at = {};           // See replica::GroupStatus.
};

struct PeerHashes {
  ReplicaId replica;
  bool same_build = false;
  std::vector<replica::HashPoint> points;
};

struct HashComparison {
  LogIndex agreed_index;                // The newest index at which a peer has the local hash; 0 if there is none.
  LogIndex differing_index;             // The newest index at which a peer has another hash; 0 if there is none.
  std::vector<NodeId> differing_nodes;  // The nodes of the peers that have another hash.
  // A majority of all voters run this build and agree on a hash that the local replica does not have. Or a majority
  // has confirmed a commit index below an entry that the local replica had applied.
  bool outvoted = false;
};

// `peers` is keyed by node. Each peer is compared at the newest index that it shares with the local replica.
HashComparison CompareHashes(const LocalHashes& local, const std::map<NodeId, PeerHashes>& peers);

}  // namespace quorate::spaces
