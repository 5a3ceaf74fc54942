// SpaceManager owns the components that run spaces on one node: the local replicas, their resource budget, replica
// repair, leader placement, disk health and capacity, status collection and administration. The server and the
// simulator both use it.
//
// Runs on the main thread. Destroy it after all observers of its replicas, and before the system group, the store and
// the log.
#pragma once

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "spaces/health/capacity_monitor.h"
#include "spaces/health/disk_monitor.h"
#include "spaces/placement/leader_placer.h"
#include "spaces/placement/replica_repairer.h"
#include "spaces/placement/space_admin.h"
#include "spaces/placement/status_collector.h"
#include "spaces/replicas/older_notices.h"
#include "spaces/replicas/replica_set.h"
#include "spaces/replicas/resource_budget.h"
#include "spaces/replicas/space_context.h"
#include "spaces/standby/standby_monitor.h"

namespace quorate::spaces {

class SpaceManager {
 public:
  // After construction, call replicas().Open() and then context().router.Start().
  SpaceManager(const SpaceManagerOptions& options, host::NodeServices node, store::Store& store, env::Random& random,
               host::GroupHost& system_group)
      : context_{options,
                 NodeIdOf(options.host.self.id),
                 node,
                 store,
                 random,
                 system_group,
                 PeerRouter(node.transport, system_group.peers())} {
    context_.router.set_older_peers(OlderPeers());
  }

  // Call this when the system group has applied entries or has caught up.
  void OnApplied() { replicas_.SyncWithTable(); }
  // Call this from the system group's periodic tasks.
  void Tick() {
    disk_monitor_.Tick();
    capacity_monitor_.Tick();
    context_.router.set_older_peers(OlderPeers());
    context_.router.Tick();  // Sends what the two monitors have just found.
    replicas_.SyncWithTable();
    repairer_.Tick();
    leader_placer_.Tick();
    standby_monitor_.Tick();
    budget_.Tick();
  }

  SpaceContext& context() { return context_; }
  ReplicaSet& replicas() { return replicas_; }
  ReplicaRepairer& repairer() { return repairer_; }
  StatusCollector& status_collector() { return status_collector_; }
  SpaceAdmin& admin() { return admin_; }
  const LeaderPlacer& leader_placer() const { return leader_placer_; }
  const StandbyMonitor& standby_monitor() const { return standby_monitor_; }
  CapacityMonitor& capacity() { return capacity_monitor_; }
  const DiskState& disk_state() const { return disk_monitor_.state(); }

  // Returns zero if there is no such space. An empty name means `default`.
  GroupId GroupOf(std::string_view space) const {
    if (space.empty() || space == coord::kDefaultSpace) return coord::kSystemGroup;
    const coord::Space* row = context_.table().FindByName(space);
    return row == nullptr ? GroupId() : row->group;
  }
  // Returns null unless this node has a readable replica. The result is valid until control returns to the event loop.
  const coord::Machine* LocalMachine(GroupId group) {
    host::GroupHost* host = &context_.system_group;
    if (group != coord::kSystemGroup) {
      Replica* replica = replicas_.Find(group);
      if (replica == nullptr) return nullptr;
      replica->strand().Reclaim();
      host = &replica->host();
    }
    return host->group().installing() ? nullptr : &host->machine();
  }

 private:
  PeerRouter::OlderPeers OlderPeers() const {
    if (context_.system_group.machine().feature_level() >= kPeerStatusLevel) return PeerRouter::OlderPeers::kNone;
    const coord::PlacementPolicy& policy = context_.table().policy();
    const bool has_heartbeats =
        !context_.table().all().empty() || !policy.roles.empty() || !policy.leader_zones.empty();
    return has_heartbeats ? PeerRouter::OlderPeers::kWithHeartbeats : PeerRouter::OlderPeers::kWithoutHeartbeats;
  }

  SpaceContext context_;
  ReplicaSet replicas_{context_};
  DiskMonitor disk_monitor_{context_, replicas_};
  ResourceBudget budget_{context_, replicas_};
  CapacityMonitor capacity_monitor_{context_, replicas_, budget_};
  ReplicaRepairer repairer_{context_};
  StatusCollector status_collector_{context_, replicas_};
  SpaceAdmin admin_{context_, repairer_, status_collector_};
  LeaderPlacer leader_placer_{context_, replicas_, repairer_};
  StandbyMonitor standby_monitor_{context_, replicas_};
};

}  // namespace quorate::spaces
