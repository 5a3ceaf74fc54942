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

Residents::Residents(const ServeConfig& config, fleet::SpaceManager& manager, fleet::Backends& backends, net::Reactor& reactor,
                     std::size_t connections_max)
    : config_(ConfigOfSpaces(config)),
      manager_(manager),
      backends_(backends),
      reactor_(reactor),
      connections_max_(connections_max) {}

bool Residents::IsHere(GroupId group) const {
  const coord::Space* row = site_.table().Find(group);
  return row != nullptr && row->phase == coord::Space::Phase::kServing && backends_.ServedBy(group) == site_.self;
}

Residents::Resident* Residents::Open(GroupId group) {
  const fleet::Replica* replica = manager_.replicas().Find(group);
  if (replica == nullptr) return nullptr;
  Resident fresh{replica->strand().Keep(), backends_.Find(group)};
  return IsHere(group) ? &residents_.try_emplace(group, std::move(fresh)).first->second : nullptr;
}

void Residents::Serve(GroupId group, coord::SpacePort::Wire wire, std::unique_ptr<net::Stream> stream,
                      const std::string& subject) {
  Resident* resident = Open(group);
  if (resident == nullptr) return;
  if (wire == coord::SpacePort::Wire::kConsul) return Consul(group)->Serve(std::move(stream));
  if (wire == coord::SpacePort::Wire::kDns) return Consul(group)->ServeDns(std::move(stream));
  if (resident->zookeeper == nullptr) {  // without addresses it cannot fail
    resident->zookeeper = *zookeeper::Port::Open({config_, manager_.replicas().Find(group)->host(), *resident->backend,
                                                  reactor_, site_.node.executor, site_.node.clock, site_.random,
                                                  connections_max_, [this] { return Linked(); }});
  }
  resident->zookeeper->Serve(std::move(stream), subject);
}

consul::Port* Residents::Consul(GroupId group) {
  Resident* resident = Open(group);
  if (resident == nullptr) return nullptr;
  if (resident->consul == nullptr) {
    resident->consul = *consul::Port::Open({config_, manager_.replicas().Find(group)->host(), *resident->backend, reactor_,
                                            site_.node.executor, site_.node.clock, site_.random, connections_max_,
                                            [this] { return Linked(); }, [this, group] { return Holders(group); }},
                                           {}, {});
  }
  return resident->consul.get();
}

void Residents::Review(GroupId group) {
  if (residents_.contains(group) && !IsHere(group)) residents_.erase(group);
}

// Consul's stays: it runs checks.
void Residents::Look() {
  for (auto at = residents_.begin(); at != residents_.end();) {
    Resident& resident = at->second;
    if (resident.zookeeper != nullptr && resident.zookeeper->connections() == 0) resident.zookeeper.reset();
    const bool stays = IsHere(at->first) && (resident.zookeeper != nullptr || resident.consul != nullptr);
    at = stays ? std::next(at) : residents_.erase(at);
  }
}

std::set<ReplicaId> Residents::Linked() const {
  std::set<ReplicaId> nodes;
  for (const auto& [node_tag, peer] : site_.router.peers()) {
    if (site_.Hears(peer.node)) nodes.insert(peer.node);
  }
  return nodes;
}

std::vector<coord::MemberInfo> Residents::Holders(GroupId group) const {
  const coord::Space* row = site_.table().Find(group);
  std::vector<coord::MemberInfo> holders;
  for (coord::MemberInfo& node : site_.first_group.backend().members()) {
    if (row == nullptr || !coord::ReplicaOnNode(node.id, row->placed())) continue;
    node.learner = !coord::ReplicaOnNode(node.id, row->voters);
    holders.push_back(std::move(node));
  }
  return holders;
}

}  // namespace quorate::server::spaces
