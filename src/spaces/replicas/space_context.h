// Site: what all parts of fleet/ have of their node: its services, group 1, and the table of spaces in it.
// FleetOptions: what the node's maker says.
//
// Owned by Fleet. Thread rule: the home thread. A space that is lent uses its constants, its clock and its router.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "base/check.h"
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

struct SpaceManagerOptions {
  // Times and amounts of every copy, and what the node does when one fails. Who it is, is filled in for each.
  host::HostOptions host;
  coord::MachineOptions machine;
  std::uint64_t cache_bytes = 128 << 20;    // of all copies together
  std::uint64_t backlog_bytes = 64 << 20;   // the same: applied, and not yet in the store
  std::uint64_t linger_ns = 3'000'000'000;  // for which a copy that has ended still answers what it was asked before
  bool has_workers = false;                 // to which spaces may be lent, from Backends::LendTo on
  OffloadOptions offload;
  host::OpenEtcdFile open_etcd_file;
  // Saves the state of a deleted space. The copy is there until `done`.
  std::function<void(Replica& replica, Done done)> save_final_snapshot = [](Replica&, const Done& done) { done({}); };
  // As host::Surroundings::observe.
  std::function<std::unique_ptr<replica::StateMachine>(const ReplicaSpec&, coord::Machine&)> observe;
};

// With the bounds of one space among many, which are lower than a lone group's.
SpaceManagerOptions OptionsForSpaces(host::HostOptions system_group_options);

struct SpaceContext {
  const SpaceManagerOptions options;
  const ReplicaId self;  // the node
  const host::NodeServices node;
  store::Store& store;
  env::Random& random;
  host::GroupHost& system_group;
  PeerRouter router;
  std::function<void(GroupId, std::function<void(Reports)>)> collect_status = nullptr;  // Census::Take
  std::map<GroupId, std::weak_ptr<worker::Strand>> strands = {};
  std::size_t strands_after_sweep = 0;         // how many were left then
  std::set<ReplicaId> quarantined_nodes = {};  // Peers that cannot use their system group. Set by ReplicaAuditor.

  std::shared_ptr<worker::Strand> StrandOf(GroupId group);  // the one of its copy and its backend

  // As this node has it, which may be behind. Not to be kept.
  const coord::SpaceTable& table() const {
    CHECK(!worker::Strand::CallerIsOffloaded());
    return system_group.machine().spaces();
  }
  // The table is no older than anything that this node has ever acted on. After a start it is, until its log was
  // executed again.
  bool IsTableReplayed() const { return system_group.catch_up_state().caught_up_once(); }
  std::uint64_t now_ns() const { return node.clock.MonotonicNs(); }
  bool IsReachable(ReplicaId node_or_replica) const {
    return coord::NodeTagOf(node_or_replica) == coord::NodeTagOf(self) || router.IsReachable(node_or_replica);
  }
  ReplicaId NodeOf(ReplicaId replica) const;  // 0: this node never met it

  // In the server's name. Reason::kFleetChanged: the row is no longer the version that `space` was made from.
  void Put(coord::Space space, Done done) const;
  void Erase(const coord::Space& space, Done done) const;
  void Put(coord::PlacementPolicy policy, Done done) const;
};

// Proposes in the server's name, and tells whether it was executed without a refusal.
void ProposeAsServer(coord::Backend& backend, coord::CommandBody body, Done done);

}  // namespace quorate::spaces
