// SpaceContext holds the dependencies that the components in spaces/ share: the node's services, the system group with
// its space table, and the PeerRouter.
//
// Belongs to the main thread. An offloaded space may use only the constant members, the clock and the router.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "base/check.h"
#include "base/limits/capacity.h"
#include "base/time_units.h"
#include "coord/space/space_table.h"
#include "env/random.h"
#include "host/group_host.h"
#include "spaces/replicas/offload_options.h"
#include "spaces/replicas/peer_router.h"
#include "spaces/replicas/replica_report.h"
#include "store/engine.h"
#include "worker/strand.h"

namespace quorate::spaces {

class Replica;
struct ReplicaSpec;
using Done = std::function<void(Status)>;
using OptionalOrigin = std::optional<coord::Origin>;  // Unset for a change that the server decides on.

// How CapacityMonitor measures the node. Set all functions or none.
struct CapacityOptions {
  bool guards_memory = true;  // If false, a lack of memory is only reported.
  std::function<std::uint64_t()> memory_limit;
  std::function<MemoryUse(std::uint64_t limit_bytes)> measure_memory;
  std::function<void()> release_unused_memory;
  std::function<VolumeSpace()> measure_volume;    // Runs in the background, and may outlive the node.
  std::function<std::uint64_t()> keyspace_bytes;  // On disk, of all groups.
};

struct SpaceManagerOptions {
  // The timeouts, limits and failure handlers of every replica. Each replica fills in its own identity.
  host::HostOptions host;
  coord::MachineOptions machine;
  std::uint64_t memory_limit_bytes = UINT64_MAX;  // See BufferBytesMax.
  std::uint64_t cache_bytes = 128 << 20;          // For all replicas together.
  std::uint64_t system_cache_bytes = 0;           // The most that the cache of the system group may use.
  std::uint64_t backlog_bytes = 64 << 20;         // Applied but unflushed data of all replicas together.
  std::uint64_t linger_ns = 3 * kSecond;          // How long a stopped replica still answers its pending requests.
  bool has_workers = false;                       // Whether spaces may be offloaded; see SpaceBackends::SetWorkers.
  // While more than this waits for the log's disk, messages to replicas are dropped; see ReplicaSet::LimitLogQueue.
  std::uint64_t log_queue_bytes_max = 512 << 20;
  std::function<void(NodeId)> close_link = [](NodeId) {};  // Closes the link to a peer after the call has returned.
  OffloadOptions offload;
  CapacityOptions capacity;
  unsigned recovery_doublings_max = 5;   // Limits the growth of a degraded node's recovery time; see DiskState.
  std::uint64_t probe_bytes = 16 << 20;  // A disk has free space if a file of this size fits: one log segment.
  host::OpenEtcdFile open_etcd_file;
  // Saves the state of a deleted space. The replica stays alive until `done` is called.
  std::function<void(Replica& replica, Done done)> save_final_snapshot = [](Replica&, const Done& done) { done({}); };
  // See host::HostHooks::wrap_machine.
  std::function<std::unique_ptr<replica::StateMachine>(const ReplicaSpec&, coord::Machine&)> observe;
};

// Derives the options for spaces from those of the system group. The limits are lower, because a node runs many spaces.
SpaceManagerOptions OptionsForSpaces(host::HostOptions system_group_options);

struct SpaceContext {
  const SpaceManagerOptions options;
  const NodeId self;
  const host::NodeServices node;
  store::Store& store;
  env::Random& random;
  host::GroupHost& system_group;
  PeerRouter router;
  std::function<void(GroupId, std::function<void(Reports)>)> collect_status = nullptr;  // StatusCollector::Collect.
  std::map<GroupId, std::weak_ptr<worker::Strand>> strands = {};
  std::size_t strands_after_sweep = 0;      // The size of `strands` after expired entries were last removed.
  std::set<NodeId> quarantined_nodes = {};  // Peers that cannot use their system group. Set by ReplicaAuditor.

  std::shared_ptr<worker::Strand> StrandOf(GroupId group);  // The space's replica and backend share this strand.

  // Returns the local space table, which may be stale. Do not keep references into it.
  const coord::SpaceTable& table() const {
    CHECK(!worker::Strand::CallerIsOffloaded());
    return system_group.machine().spaces();
  }
  // Whether the table is at least as new as any table that this node has ever acted on. This is false after a restart,
  // until the system group has caught up.
  bool IsTableReplayed() const { return system_group.catch_up_state().caught_up_once(); }
  std::uint64_t now_ns() const { return node.clock.MonotonicNs(); }
  bool IsReachable(coord::NodeTag node) const { return coord::IsSameNode(node, self) || router.IsReachable(node); }
  const host::PeerTable& peers() const { return router.table(); }
  // These two also answer for this node.
  bool IsDegraded(coord::NodeTag node_tag) const { return peers().DiskOf(node_tag).degraded; }
  bool IsFull(coord::NodeTag node_tag) const { return peers().CapacityOf(node_tag).is_full(); }
  NodeId NodeOf(coord::NodeTag tag) const;  // 0 if the node is unknown.

  // These propose a change to the space table under the server's identity. They fail with Reason::kFleetChanged if the
  // row has changed since the caller read it.
  void Put(coord::Space space, Done done, const OptionalOrigin& origin = {}) const;
  void Erase(const coord::Space& space, Done done, const OptionalOrigin& origin = {}) const;
  void Put(coord::PlacementPolicy policy, Done done, const OptionalOrigin& origin = {}) const;
};

// Proposes `body` under the server's identity. `done` gets ok only if the command was applied and succeeded.
void ProposeAsServer(coord::Backend& backend, coord::CommandBody body, Done done, const OptionalOrigin& origin = {});

}  // namespace quorate::spaces
