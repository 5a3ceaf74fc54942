// SpaceServices runs the ZooKeeper, Consul and DNS services of the spaces that have a replica on this node. These
// services read the replica's state directly, so they must run beside it. They own no sockets: ConnectionRelay passes
// connections to them.
//
// A service exists only while the space's backend uses the local replica, because a read barrier on another replica
// would prove nothing about the local state. When a service stops, its clients lose their connections but keep their
// sessions.
//
// Runs on the main thread.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "monitor/metrics/traffic_meter.h"
#include "net/stream.h"
#include "server/consul/liveness/leader_relay.h"
#include "server/consul/port.h"
#include "server/zookeeper/port.h"
#include "spaces/manager/space_manager.h"
#include "spaces/space_backends.h"

namespace quorate::server {

class SpaceServices {
 public:
  SpaceServices(const ServeConfig& config, spaces::SpaceManager& manager, spaces::SpaceBackends& backends,
                net::Reactor& reactor, TrafficMeter& traffic, std::size_t connections_max);

  // Passes `stream` to the space's service for `protocol`, starting the service if needed. Closes the stream if the
  // local replica does not serve the space. `subject` is the subject of the client's certificate.
  void Serve(GroupId group, coord::SpacePort::Wire protocol, std::unique_ptr<net::Stream> stream,
             const std::string& subject);
  consul::Port* GetOrStartConsul(GroupId group);  // Returns null unless the local replica serves the space.
  // These two also return null unless the local replica serves the space. The znodes may be read only until control
  // returns to the event loop.
  std::shared_ptr<coord::Backend> LocalBackend(GroupId group);
  const coord::ZnodeFeed* LocalZnodes(GroupId group);
  const ServeConfig& config() const { return config_; }
  consul::LeaderRelay& leader_relay() { return leader_relay_; }
  void TransferLeadership(ReplicaId to,
                          consul::LeaderRelay::Done done);  // Of the system group, wherever its leader is.
  void SetDefaultAgentMonitor(consul::AgentMonitor* monitor) { default_agent_monitor_ = monitor; }  // May be null.
  void OnRouteChanged(GroupId group);  // Stops the services if the route has left this node.
  void Sweep();                        // Stops the services that are unused or no longer local.
  void Drain();                        // Drains the connections of all services, and of those that start later.
  void DrainClients(GroupId group, const std::set<std::string>& clients);
  bool drained() const;
  // Returns the numbers of `default_port`, which may be null, and of the first few spaces that have blocked checks.
  void FillConsulState(const consul::Port* default_port, health::HealthReport* report) const;

 private:
  struct Services {
    std::shared_ptr<const void> main_thread_pin;  // Keeps the replica on the main thread.
    std::shared_ptr<coord::Backend> backend;
    std::unique_ptr<zookeeper::Port> zookeeper = nullptr;
    std::unique_ptr<consul::Port> consul = nullptr;
  };

  bool IsServedLocally(GroupId group) const;
  Services* Open(GroupId group);
  void MoveOwnLeadership(ReplicaId to, consul::LeaderRelay::Done done);
  consul::AgentMonitor* FindAgentMonitor(GroupId group);
  std::shared_ptr<RequestCounters> NewCounters(GroupId group, ClientProtocol protocol);
  std::vector<coord::SpacePort> PortsOf(GroupId group) const;
  std::vector<coord::MemberInfo> ReplicaNodes(GroupId group) const;

  const ServeConfig config_;  // Without the settings that apply only to `default`.
  spaces::SpaceManager& manager_;
  spaces::SpaceContext& context_ = manager_.context();
  spaces::SpaceBackends& backends_;
  net::Reactor& reactor_;
  TrafficMeter& traffic_;
  const std::size_t connections_max_;
  consul::AgentMonitor* default_agent_monitor_ = nullptr;
  consul::LeaderRelay leader_relay_{context_, [this](GroupId group) { return FindAgentMonitor(group); },
                                    std::bind_front(&SpaceServices::MoveOwnLeadership, this)};
  std::map<GroupId, Services> services_;
  bool draining_ = false;
};

}  // namespace quorate::server
