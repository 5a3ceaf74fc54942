// Defines the records that describe spaces. A space is a keyspace with its own consensus group. Space is its row in the
// system group's space table, and PlacementPolicy holds the cluster-wide placement settings. DesiredConfig is the
// desired membership as recorded in the space's own log.
//
// A node is a member of the system group, and a replica is one node's instance of a space. All types are plain values
// and may be used on any thread.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/limits/rate_limit.h"
#include "base/result.h"
#include "consensus/core.h"

namespace quorate::coord {

inline constexpr GroupId kSystemGroup{1};  // Holds the members, the space table and the keys of kDefaultSpace.
inline constexpr std::string_view kDefaultSpace = "default";
inline constexpr std::size_t kSpacesMax = 10'000;
inline constexpr std::uint32_t kReplicasMax = 9;

// A replica id has the generation that placed the replica in its high bits, and the node tag (the low 40 bits of the
// node's id) in its low bits. Each placement therefore gets a new id, so a replica never returns under an old id
// without its voting history. The id also identifies the node without a lookup in a table that might be stale.
inline constexpr int kNodeTagBits = 40;
inline constexpr std::uint64_t kGenerationMax = (std::uint64_t{1} << (63 - kNodeTagBits)) - 1;

// A function that needs to know only which node is meant takes a NodeTag, and so accepts a node or a replica on it.
struct NodeTag {
  static constexpr std::uint64_t kMask = (std::uint64_t{1} << kNodeTagBits) - 1;

  constexpr NodeTag(NodeId node) : value(node.value & kMask) {}           // NOLINT(google-explicit-constructor)
  constexpr NodeTag(ReplicaId replica) : value(replica.value & kMask) {}  // NOLINT(google-explicit-constructor)
  constexpr auto operator<=>(const NodeTag&) const = default;

  std::uint64_t value;
};
constexpr bool IsSameNode(NodeTag a, NodeTag b) {
  return a == b;
}

constexpr std::uint64_t GenerationOf(ReplicaId replica) {
  return replica.value >> kNodeTagBits;
}
constexpr ReplicaId MakeReplicaId(NodeId node, std::uint64_t generation) {
  return ReplicaId(generation << kNodeTagBits | NodeTag(node).value);
}
// Returns the element of `replicas` that is on `node`, or 0 if there is none.
inline ReplicaId ReplicaOnNode(NodeTag node, const std::vector<ReplicaId>& replicas) {
  for (const ReplicaId replica : replicas) {
    if (IsSameNode(replica, node)) return replica;
  }
  return {};
}

// A port that every node opens, and whose clients are served by this space.
struct SpacePort {
  enum class Wire : std::uint8_t { kEtcd = 1, kZooKeeper = 2, kConsul = 3, kDns = 4 };
  Wire wire = Wire::kEtcd;
  std::string host;  // If empty, each node uses the address on which it serves its other clients.
  std::uint32_t port = 0;
  friend bool operator==(const SpacePort&, const SpacePort&) = default;
};

inline constexpr std::uint32_t kSpaceOverridesLevel = 11;
inline constexpr std::uint32_t kSitesLevel = 11;  // Node roles, read replicas and preferred leader zones.
inline constexpr std::uint32_t kRateLimitsLevel = 12;
inline constexpr std::uint32_t kAccessLevel = 13;  // Closed spaces and listed keys.

// Whom a space admits through etcd's API while it has no users, besides root.
enum class SpaceAdmission : std::uint8_t {
  kAnyone,
  kUsers,  // Nobody: the space is closed.
  kOwnCa,  // The certificates of the space's CA. Its users need such a certificate too.
};

// The settings of a space that take precedence over the nodes' flags, or add to them.
struct SpaceOverrides {
  enum class Compaction : std::uint8_t { kAsNode = 0, kOff = 1, kPeriodic = 2, kRevision = 3 };
  Compaction compaction = Compaction::kAsNode;
  std::uint64_t compaction_retention = 0;  // Nanoseconds for kPeriodic, and revisions for kRevision.
  std::string trusted_ca = {};             // PEM certificates (server/routing/space_cas.h). Empty means none.
  std::int64_t trusted_ca_expires_ms = 0;  // When the last of those certificates expires.
  friend bool operator==(const SpaceOverrides&, const SpaceOverrides&) = default;
};

struct Space {
  enum class Phase : std::uint8_t {
    kRestoring = 1,  // The only replica is being restored from a snapshot. Clients are not served.
    kServing = 2,
    kDeleting = 3,       // The space logs its deletion and finishes its transactions. Then its row is removed.
    kForceDeleting = 4,  // Deleted without a quorum. The row is removed once every node has dropped its replica.
  };

  GroupId group;              // Random, because a counter would repeat ids after a restore.
  std::uint64_t version = 0;  // The version of this row, starting at 1.
  std::string name;
  Phase phase = Phase::kServing;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  std::int64_t created_ms = 0;

  // ---- Settings
  std::uint32_t replica_count = 0;
  std::vector<std::string> nodes;  // Names of the nodes that may have replicas. Empty means all nodes.
  bool distinct_zones = false;     // If true, no two replicas may be in the same zone.
  std::int64_t quota_bytes = 0;    // Zero means no quota.
  std::vector<SpacePort> ports;
  SpaceOverrides overrides = {};
  std::vector<std::string> leader_zones = {};  // The zones in which the leader should be, best first.
  bool needs_credentials = false;              // The user documentation calls such a space closed.

  // ---- Placement. The vectors hold replica ids in ascending order. `desired`, `leaving` and `readers` together have
  // at most one replica per node.
  std::uint64_t generation = 0;  // Increases when `desired` or `readers` changes, and when the space is deleted.
  std::vector<ReplicaId> initial_voters;  // The voters that the group started with.
  std::vector<ReplicaId> voters;          // The voters that the space's leader last reported.
  std::vector<ReplicaId> desired;
  std::vector<ReplicaId> leaving;       // Removed from `desired`, but possibly still needed.
  std::vector<ReplicaId> readers = {};  // The read replicas, which never vote.

  SpaceAdmission admission() const {
    if (!overrides.trusted_ca.empty()) return SpaceAdmission::kOwnCa;
    return needs_credentials ? SpaceAdmission::kUsers : SpaceAdmission::kAnyone;
  }
  bool moving() const { return voters != desired || !leaving.empty(); }
  std::vector<ReplicaId> placed() const {
    std::vector<ReplicaId> all = desired;
    all.insert(all.end(), leaving.begin(), leaving.end());
    all.insert(all.end(), readers.begin(), readers.end());
    return all;
  }
};

struct NodeZone {
  std::string node, zone;  // Nodes are identified by name, so a replacement node inherits the zone.
};

// What a node is for (docs/guide/sites.md). The values are stored on disk.
enum class NodeRole : std::uint8_t {
  kRegular = 0,
  kTieBreaker = 1,   // Votes, but leads only until it can transfer leadership.
  kReadReplica = 2,  // Never votes. It has a read replica of each space that allows the node.
  kStandby = 3,      // Never votes. It has a read replica of every space, and can be promoted.
};
inline constexpr std::array<std::string_view, 4> kNodeRoleNames = {"regular", "tie-breaker", "read-replica", "standby"};
constexpr std::string_view NameOf(NodeRole role) {
  return kNodeRoleNames.at(static_cast<std::size_t>(role));
}
constexpr bool NeverVotes(NodeRole role) {
  return role >= NodeRole::kReadReplica;
}
struct NodeRoleEntry {
  std::string node;
  NodeRole role = NodeRole::kRegular;
};

// A credential of a cluster whose nodes run with --listed-keys. It holds nothing secret.
struct ListedKey {
  // The values are stored on disk, and are those of quorate.v1.Credential.Kind. kCa lets nobody in, and is not shown.
  // It tells which recovery file belongs to a backup.
  enum class Kind : std::uint8_t { kClient = 0, kZooKeeperClient = 1, kNode = 2, kJoinToken = 3, kCa = 4 };
  Kind kind = Kind::kClient;
  std::string name = {};         // The certificate's common name. Empty for a join token.
  std::string fingerprint = {};  // The SHA-256 of the public key, or of the token's secret.
  std::string peer_url = {};     // Only for a node.
  std::int64_t created_ms = 0;
  std::int64_t expires_ms = 0;  // Only for a join token.
  friend bool operator==(const ListedKey&, const ListedKey&) = default;
};

struct PlacementPolicy {
  std::uint64_t version = 0;
  // Replace the replicas of a node that is silent this long. Zero means never.
  std::uint64_t replace_after_ms = 600'000;
  std::uint32_t moves_at_once = 16;
  std::vector<NodeZone> zones;
  std::vector<NodeId> draining;                // Nodes whose replicas must move elsewhere.
  std::vector<NodeRoleEntry> roles = {};       // A node without an entry is regular.
  std::vector<std::string> leader_zones = {};  // Those of the space `default`.
  std::vector<RateLimit> rate_limits = {};     // Of all spaces.
  std::vector<ListedKey> listed_keys = {};

  std::string ZoneOf(std::string_view node) const;  // Empty if the node is in no zone.
  // A role that never votes counts only for a learner of the system group, because a voter cannot be demoted.
  NodeRole RoleOf(std::string_view node, bool is_learner) const;
  std::size_t CountNeverVoting() const;  // Counts the entries of `roles`, whether or not they name a member.
  void SetZone(const std::string& node, const std::string& zone);
  void SetRole(const std::string& node, NodeRole role);
};

struct DesiredConfig {
  std::uint64_t generation = 0;  // Zero means that the space still has its initial configuration.
  std::vector<ReplicaId> desired;
  bool closed = false;  // The space is deleted, and permanently refuses client requests.
  std::vector<ReplicaId> readers = {};
};

Result<NodeRole> ParseNodeRole(std::string_view name);

inline constexpr std::size_t kLabelMax = 63;
// Checks that the name of a space or zone is a DNS label, because a TLS server name can start with such a name.
Status ValidateLabel(std::string_view kind, std::string_view name);

}  // namespace quorate::coord
