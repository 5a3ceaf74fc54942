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

inline constexpr GroupId kFleetGroup{1};  // has the members, the table of spaces, and the keys of kDefaultSpace
inline constexpr std::string_view kDefaultSpace = "default";
inline constexpr std::size_t kSpacesMax = 10'000;
inline constexpr std::uint32_t kCopiesMax = 9;

// A copy's id is the generation that placed it, above the low bits of its node's id. So it is new at each placement (an
// old one would come back without its votes), and says where it lives without any table, which might be behind.
using Seat = Id<struct SeatTag>;
inline constexpr int kSeatBits = 40;
inline constexpr std::uint64_t kGenerationMax = (std::uint64_t{1} << (63 - kSeatBits)) - 1;
constexpr Seat SeatOf(ReplicaId node_or_copy) {
  return Seat(node_or_copy.value & ((std::uint64_t{1} << kSeatBits) - 1));
}
constexpr std::uint64_t GenerationOf(ReplicaId copy) {
  return copy.value >> kSeatBits;
}
constexpr ReplicaId CopyId(ReplicaId node, std::uint64_t generation) {
  return ReplicaId(generation << kSeatBits | SeatOf(node).value);
}
// 0: none of them is there.
inline ReplicaId CopyOn(ReplicaId node, const std::vector<ReplicaId>& copies) {
  for (const ReplicaId copy : copies) {
    if (SeatOf(copy) == SeatOf(node)) return copy;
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
    kPlanted = 1,  // its one copy is being filled from a snapshot; nobody is served
    kServing = 2,
    kClosing = 3,  // deleted: it logs that itself, ends its transactions, and leaves the table
    kForced = 4,   // deleted without its quorum: it leaves the table when each node has dropped its copy
  };

  GroupId group;              // drawn: a number that counts would come twice after a restore
  std::uint64_t version = 0;  // of this row, from 1
  std::string name;
  Phase phase = Phase::kServing;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  std::int64_t created_ms = 0;

  // ---- what was asked for
  std::uint32_t copies = 0;
  std::vector<std::string> nodes;  // by name: copies are on these only; empty = on any
  bool across_zones = false;       // no two in one
  std::int64_t quota_bytes = 0;    // 0 = none
  std::vector<SpacePort> ports;

  // ---- where it is. Ids of copies, ascending; no node has two in `wanted` and `leaving` together
  std::uint64_t generation = 0;   // rises when `wanted` changes, and at its deletion
  std::vector<ReplicaId> first;   // what its consensus began with
  std::vector<ReplicaId> voters;  // as its leader said last
  std::vector<ReplicaId> wanted;
  std::vector<ReplicaId> leaving;  // were wanted, and may still be needed

  bool moving() const { return voters != wanted || !leaving.empty(); }
  std::vector<ReplicaId> placed() const {
    std::vector<ReplicaId> all = wanted;
    all.insert(all.end(), leaving.begin(), leaving.end());
    return all;
  }
};

struct NodeZone {
  std::string node, zone;  // by name: who replaces a node stands where it stood
};
struct FleetPolicy {
  std::uint64_t version = 0;
  std::uint64_t replace_after_ms = 600'000;  // the copies of a node that is silent for so long; 0 = never
  std::uint32_t moves_at_once = 16;
  std::vector<NodeZone> zones;
  std::vector<ReplicaId> draining;  // nodes that are to have no copies
};

struct Charter {
  std::uint64_t generation = 0;  // 0: it is as it began
  std::vector<ReplicaId> wanted;
  bool closed = false;  // for good: it refuses its clients
};

}  // namespace quorate::coord
