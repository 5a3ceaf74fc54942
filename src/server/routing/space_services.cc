#include "server/routing/space_services.h"

#include <algorithm>
#include <utility>

#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

// Removes the settings that apply only to `default`: listen addresses, the ensemble, super users and tokens.
ServeConfig ConfigForSpaces(ServeConfig config) {
  zookeeper::Settings zookeeper_settings = config.zookeeper ? *config.zookeeper : *zookeeper::ReadSettings({}, {});
  zookeeper_settings.listen.clear();
  zookeeper_settings.auth.listen_secure.reset();
  zookeeper_settings.auth.more_secure.clear();
  zookeeper_settings.auth.initial_acl.clear();
  zookeeper_settings.await_import = false;
  zookeeper_settings.admin.admin_server = zookeeper_settings.admin.metrics = {};
  zookeeper_settings.ensemble = {};
  zookeeper_settings.service.super_users.clear();
  config.zookeeper = std::make_shared<const zookeeper::Settings>(std::move(zookeeper_settings));
  consul::Settings consul_settings = config.consul ? *config.consul : consul::Settings();
  consul_settings.api.acl.master_token.clear();
  consul_settings.api.acl.default_token.clear();
  consul_settings.api.lan_port = 0;
  consul_settings.api.own_agent_secret.clear();
  consul_settings.dns.token.clear();
  config.consul = std::make_shared<const consul::Settings>(std::move(consul_settings));
  return config;
}

}  // namespace

SpaceServices::SpaceServices(const ServeConfig& config, spaces::SpaceManager& manager, spaces::SpaceBackends& backends,
                             net::Reactor& reactor, TrafficMeter& traffic, std::size_t connections_max)
    : config_(ConfigForSpaces(config)),
      manager_(manager),
      backends_(backends),
      reactor_(reactor),
      traffic_(traffic),
      connections_max_(connections_max) {}

bool SpaceServices::IsServedLocally(GroupId group) const {
  const coord::Space* row = context_.table().Find(group);
  return row != nullptr && row->phase == coord::Space::Phase::kServing && backends_.ServedBy(group) == context_.self;
}

SpaceServices::Services* SpaceServices::Open(GroupId group) {
  const spaces::Replica* replica = manager_.replicas().Find(group);
  if (replica == nullptr) return nullptr;
  Services created{replica->strand().Pin(), backends_.Find(group)};
  return IsServedLocally(group) ? &services_.try_emplace(group, std::move(created)).first->second : nullptr;
}

void SpaceServices::Serve(GroupId group, coord::SpacePort::Wire protocol, std::unique_ptr<net::Stream> stream,
                          const std::string& subject) {
  Services* services = Open(group);
  if (services == nullptr) return;
  if (protocol == coord::SpacePort::Wire::kConsul) return GetOrStartConsul(group)->Serve(std::move(stream));
  if (protocol == coord::SpacePort::Wire::kDns) return GetOrStartConsul(group)->ServeDns(std::move(stream));
  if (draining_) return;
  if (services->zookeeper == nullptr) {  // Open cannot fail, because there is no address to bind.
    services->zookeeper =
        *zookeeper::Port::Open({config_, manager_.replicas().Find(group)->host(), *services->backend, reactor_,
                                context_.node.executor, context_.node.clock, context_.random, connections_max_,
                                NewCounters(group, ClientProtocol::kZooKeeper), [this, group] {
                                  const coord::Space* row = context_.table().Find(group);
                                  return row == nullptr ? 0 : row->quota_bytes;
                                }});
  }
  services->zookeeper->Serve(std::move(stream), subject);
}

consul::Port* SpaceServices::GetOrStartConsul(GroupId group) {
  Services* services = Open(group);
  if (services == nullptr) return nullptr;
  if (services->consul == nullptr) {
    services->consul = *consul::Port::Open(
        {config_, manager_.replicas().Find(group)->host(), *services->backend, reactor_, context_.node.executor,
         context_.node.clock, context_.random, connections_max_, NewCounters(group, ClientProtocol::kConsul),
         [this, group] { return ReplicaNodes(group); }, context_.table().Find(group)->name,
         [this, group] { return PortsOf(group); }, [this] { return context_.system_group.backend().members(); },
         leader_relay_.SenderFor(group)},
        {}, {});
    if (draining_) services->consul->Drain();
  }
  return services->consul.get();
}

consul::AgentMonitor* SpaceServices::FindAgentMonitor(GroupId group) {
  if (group == coord::kSystemGroup) return default_agent_monitor_;
  consul::Port* port = GetOrStartConsul(group);
  return port == nullptr ? nullptr : &port->agent_monitor();
}

std::shared_ptr<coord::Backend> SpaceServices::LocalBackend(GroupId group) {
  const Services* services = Open(group);
  return services == nullptr ? nullptr : services->backend;
}

const coord::ZnodeFeed* SpaceServices::LocalZnodes(GroupId group) {
  return Open(group) == nullptr ? nullptr : &manager_.replicas().Find(group)->host().machine().znodes();
}

std::vector<coord::SpacePort> SpaceServices::PortsOf(GroupId group) const {
  const coord::Space* row = context_.table().Find(group);
  return row == nullptr ? std::vector<coord::SpacePort>() : row->ports;
}

void SpaceServices::OnRouteChanged(GroupId group) {
  if (services_.contains(group) && !IsServedLocally(group)) services_.erase(group);
}

// An idle Consul service stays, because it runs health checks.
void SpaceServices::Sweep() {
  for (auto at = services_.begin(); at != services_.end();) {
    Services& services = at->second;
    if (services.zookeeper != nullptr && services.zookeeper->connections() == 0) services.zookeeper.reset();
    const bool keep = IsServedLocally(at->first) && (services.zookeeper != nullptr || services.consul != nullptr);
    at = keep ? std::next(at) : services_.erase(at);
  }
}

void SpaceServices::Drain() {
  draining_ = true;
  for (const auto& [group, services] : services_) {
    if (services.zookeeper != nullptr) services.zookeeper->Drain();
    if (services.consul != nullptr) services.consul->Drain();
  }
}

void SpaceServices::DrainClients(GroupId group, const std::set<std::string>& clients) {
  const auto found = services_.find(group);
  if (found == services_.end()) return;
  if (found->second.zookeeper != nullptr) found->second.zookeeper->DrainClients(clients);
  if (found->second.consul != nullptr) found->second.consul->DrainClients(clients);
}

bool SpaceServices::drained() const {
  return std::ranges::all_of(services_, [](const auto& entry) {
    const Services& services = entry.second;
    return (services.zookeeper == nullptr || services.zookeeper->drained()) &&
           (services.consul == nullptr || services.consul->drained());
  });
}

void SpaceServices::TransferLeadership(ReplicaId to, consul::LeaderRelay::Done done) {
  const coord::ClusterView cluster = context_.system_group.backend().cluster();
  if (cluster.leader && cluster.leader != cluster.self) {
    leader_relay_.RequestTransfer(cluster.leader, to, std::move(done));
  } else {
    MoveOwnLeadership(to, std::move(done));
  }
}

void SpaceServices::MoveOwnLeadership(ReplicaId to, consul::LeaderRelay::Done done) {
  constexpr std::uint64_t kTransferTimeoutNs = 10 * kSecond;
  coord::RequestContext request;
  request.deadline_ns = context_.now_ns() + kTransferTimeoutNs;
  context_.system_group.backend().MoveLeader(request, to, std::move(done));
}

void SpaceServices::FillConsulState(const consul::Port* default_port, health::HealthReport* report) const {
  constexpr std::size_t kSpacesMax = 8;
  const auto add = [report](const consul::Port* port) {
    if (port == nullptr) return;
    const health::BlockedChecks& blocked = port->blocked_checks();
    if ((blocked.not_run > 0 || blocked.refused > 0) && report->blocked_checks.size() < kSpacesMax)
      report->blocked_checks.push_back(blocked);

    health::ConsulHosts hosts = port->DescribeHosts();
    const bool needs_attention = hosts.waiting_count > 0 || hosts.ignoring_count > 0 || !hosts.id_conflicts.empty();
    if (needs_attention && report->consul_hosts.size() < kSpacesMax) report->consul_hosts.push_back(std::move(hosts));
  };
  add(default_port);
  for (const auto& [group, services] : services_) add(services.consul.get());
}

std::shared_ptr<RequestCounters> SpaceServices::NewCounters(GroupId group, ClientProtocol protocol) {
  return traffic_.NewCounters(group, context_.table().Find(group)->name, protocol);
}

std::vector<coord::MemberInfo> SpaceServices::ReplicaNodes(GroupId group) const {
  const coord::Space* row = context_.table().Find(group);
  std::vector<coord::MemberInfo> nodes;
  for (coord::MemberInfo& node : context_.system_group.backend().members()) {
    if (row == nullptr || !coord::ReplicaOnNode(node.id, row->placed())) continue;
    node.learner = !coord::ReplicaOnNode(node.id, row->voters);
    nodes.push_back(std::move(node));
  }
  return nodes;
}

}  // namespace quorate::server
