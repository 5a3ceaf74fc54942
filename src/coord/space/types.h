// Space: a keyspace with a group of its own, as the fleet's table has it. FleetPolicy: how copies are placed. Charter:
// what a space has itself logged of that.
//
// Made by fleet/, kept by SpaceTable. Plain values, no thread rule. A *node* is a member of group 1; a *copy* is a
// space's replica on one node.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "consensus/core.h"

namespace quorate::coord {

inline constexpr GroupId kSystemGroup{1};  // has the members, the table of spaces, and the keys of kDefaultSpace
inline constexpr std::string_view kDefaultSpace = "default";
inline constexpr std::size_t kSpacesMax = 10'000;
inline constexpr std::uint32_t kReplicasMax = 9;

// A copy's id is the generation that placed it, above the low bits of its node's id. So it is new at each placement (an
// old one would come back without its votes), and says where it lives without any table, which might be behind.
using NodeTag = Id<struct SeatTag>;
inline constexpr int kNodeTagBits = 40;
inline constexpr std::uint64_t kGenerationMax = (std::uint64_t{1} << (63 - kNodeTagBits)) - 1;
constexpr NodeTag NodeTagOf(ReplicaId node_or_replica) {
  return NodeTag(node_or_replica.value & ((std::uint64_t{1} << kNodeTagBits) - 1));
}
constexpr std::uint64_t GenerationOf(ReplicaId replica) {
  return replica.value >> kNodeTagBits;
}
constexpr ReplicaId MakeReplicaId(ReplicaId node, std::uint64_t generation) {
  return ReplicaId(generation << kNodeTagBits | NodeTagOf(node).value);
}
// 0: none of them is there.
inline ReplicaId ReplicaOnNode(ReplicaId node, const std::vector<ReplicaId>& replicas) {
  for (const ReplicaId replica : replicas) {
    if (NodeTagOf(replica) == NodeTagOf(node)) return replica;
  }
  return {};
}

// Every node opens it, and it leads to the space.
struct SpacePort {
  enum class Wire : std::uint8_t { kEtcd = 1, kZooKeeper = 2, kConsul = 3, kDns = 4 };
  Wire wire = Wire::kEtcd;
  std::string host;  // empty: where each node serves its other clients
  std::uint32_t port = 0;
  friend bool operator==(const SpacePort&, const SpacePort&) = default;
};

struct Space {
  enum class Phase : std::uint8_t {
    kRestoring = 1,  // its one copy is being filled from a snapshot; nobody is served
    kServing = 2,
    kDeleting = 3,       // deleted: it logs that itself, ends its transactions, and leaves the table
    kForceDeleting = 4,  // deleted without its quorum: it leaves the table when each node has dropped its copy
  };

  GroupId group;              // drawn: a number that counts would come twice after a restore
  std::uint64_t version = 0;  // of this row, from 1
  std::string name;
  Phase phase = Phase::kServing;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  std::int64_t created_ms = 0;

  // ---- what was asked for
  std::uint32_t replica_count = 0;
  std::vector<std::string> nodes;  // by name: copies are on these only; empty = on any
  bool distinct_zones = false;     // no two in one
  std::int64_t quota_bytes = 0;    // 0 = none
  std::vector<SpacePort> ports;

  // ---- where it is. Ids of copies, ascending; no node has two in `wanted` and `leaving` together
  std::uint64_t generation = 0;           // rises when `wanted` changes, and at its deletion
  std::vector<ReplicaId> initial_voters;  // what its consensus began with
  std::vector<ReplicaId> voters;          // as its leader said last
  std::vector<ReplicaId> desired;
  std::vector<ReplicaId> leaving;  // were wanted, and may still be needed

  bool moving() const { return voters != desired || !leaving.empty(); }
  std::vector<ReplicaId> placed() const {
    std::vector<ReplicaId> all = desired;
    all.insert(all.end(), leaving.begin(), leaving.end());
    return all;
  }
};

struct NodeZone {
  std::string node, zone;  // by name: who replaces a node stands where it stood
};
struct PlacementPolicy {
  std::uint64_t version = 0;
  std::uint64_t replace_after_ms = 600'000;  // the copies of a node that is silent for so long; 0 = never
  std::uint32_t moves_at_once = 16;
  std::vector<NodeZone> zones;
  std::vector<ReplicaId> draining;  // nodes that are to have no copies
};

struct DesiredConfig {
  std::uint64_t generation = 0;  // 0: it is as it began
  std::vector<ReplicaId> desired;
  bool closed = false;  // for good: it refuses its clients
};

}  // namespace quorate::coord
