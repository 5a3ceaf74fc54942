#include "server/routing/residents.h"

#include <utility>

#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server::spaces {
namespace {

// Addresses and the ensemble are default's, and so is who may do anything there.
ServeConfig ConfigOfSpaces(ServeConfig config) {
  zookeeper::Settings znodes = config.zookeeper ? *config.zookeeper : *zookeeper::ReadSettings({}, {});
  znodes.listen.clear();
  znodes.access.listen_secure.reset();
  znodes.await_import = false;
  znodes.words.admin = znodes.words.metrics = {};
  znodes.ensemble = {};
  znodes.service.super_users.clear();
  config.zookeeper = std::make_shared<const zookeeper::Settings>(std::move(znodes));
  consul::Settings catalogue = config.consul ? *config.consul : consul::Settings();
  catalogue.api.acl.master_token.clear();
  catalogue.api.acl.default_token.clear();
  catalogue.dns.token.clear();
  config.consul = std::make_shared<const consul::Settings>(std::move(catalogue));
  return config;
}

}  // namespace

SpaceServices::SpaceServices(const ServeConfig& config, fleet::SpaceManager& manager, fleet::Backends& backends, net::Reactor& reactor,
                     std::size_t connections_max)
    : config_(ConfigOfSpaces(config)),
      manager_(manager),
      backends_(backends),
      reactor_(reactor),
      connections_max_(connections_max) {}

bool SpaceServices::IsHere(GroupId group) const {
  const coord::Space* row = context_.table().Find(group);
  return row != nullptr && row->phase == coord::Space::Phase::kServing && backends_.ServedBy(group) == context_.self;
}

SpaceServices::Services* SpaceServices::Open(GroupId group) {
  const fleet::Replica* replica = manager_.replicas().Find(group);
  if (replica == nullptr) return nullptr;
  Services fresh{replica->strand().Pin(), backends_.Find(group)};
  return IsHere(group) ? &services_.try_emplace(group, std::move(fresh)).first->second : nullptr;
}

void SpaceServices::Serve(GroupId group, coord::SpacePort::Wire wire, std::unique_ptr<net::Stream> stream,
                      const std::string& subject) {
  Services* services = Open(group);
  if (services == nullptr) return;
  if (wire == coord::SpacePort::Wire::kConsul) return Consul(group)->Serve(std::move(stream));
  if (wire == coord::SpacePort::Wire::kDns) return Consul(group)->ServeDns(std::move(stream));
  if (services->zookeeper == nullptr) {  // without addresses it cannot fail
    services->zookeeper = *zookeeper::Port::Open({config_, manager_.replicas().Find(group)->host(), *services->backend,
                                                  reactor_, context_.node.executor, context_.node.clock, context_.random,
                                                  connections_max_, [this] { return Linked(); }});
  }
  services->zookeeper->Serve(std::move(stream), subject);
}

consul::Port* SpaceServices::Consul(GroupId group) {
  Services* services = Open(group);
  if (services == nullptr) return nullptr;
  if (services->consul == nullptr) {
    services->consul = *consul::Port::Open({config_, manager_.replicas().Find(group)->host(), *services->backend, reactor_,
                                            context_.node.executor, context_.node.clock, context_.random, connections_max_,
                                            [this] { return Linked(); }, [this, group] { return Holders(group); }},
                                           {}, {});
  }
  return services->consul.get();
}

void SpaceServices::Review(GroupId group) {
  if (services_.contains(group) && !IsHere(group)) services_.erase(group);
}

// Consul's stays: it runs checks.
void SpaceServices::Sweep() {
  for (auto at = services_.begin(); at != services_.end();) {
    Services& services = at->second;
    if (services.zookeeper != nullptr && services.zookeeper->connections() == 0) services.zookeeper.reset();
    const bool stays = IsHere(at->first) && (services.zookeeper != nullptr || services.consul != nullptr);
    at = stays ? std::next(at) : services_.erase(at);
  }
}

std::set<ReplicaId> SpaceServices::Linked() const {
  std::set<ReplicaId> nodes;
  for (const auto& [node_tag, peer] : context_.router.peers()) {
    if (context_.Hears(peer.node)) nodes.insert(peer.node);
  }
  return nodes;
}

std::vector<coord::MemberInfo> SpaceServices::Holders(GroupId group) const {
  const coord::Space* row = context_.table().Find(group);
  std::vector<coord::MemberInfo> holders;
  for (coord::MemberInfo& node : context_.first_group.backend().members()) {
    if (row == nullptr || !coord::ReplicaOnNode(node.id, row->placed())) continue;
    node.learner = !coord::ReplicaOnNode(node.id, row->voters);
    holders.push_back(std::move(node));
  }
  return holders;
}

}  // namespace quorate::server::spaces
