#include "server/spaces/own_ports.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/consul/settings.h"
#include "server/zookeeper/settings.h"

namespace quorate::server::spaces {
namespace {

// With their flags. A lone server has its peer port too, although it opens that only when it gets company.
std::vector<std::pair<const char*, HostPort>> OwnPortsOf(const ServeConfig& config) {
  std::vector<std::pair<const char*, HostPort>> own{
      {"listen-peer", config.listen_peer.port != 0 ? config.listen_peer : config.advertise_peer},
      {"listen-admin", config.listen_admin}};
  for (const ClientAddress& address : config.listen_etcd) own.emplace_back("listen-etcd", address.at);
  for (const ClientAddress& address : config.listen_metrics) own.emplace_back("listen-metrics-urls", address.at);
  if (config.zookeeper) {
    for (const HostPort& address : config.zookeeper->listen) own.emplace_back("listen-zookeeper", address);
    if (const auto& secure = config.zookeeper->access.listen_secure) own.emplace_back("zookeeper", *secure);
  }
  if (config.consul) {
    for (const ClientAddress& address : config.consul->listen) own.emplace_back("listen-consul", address.at);
    for (const HostPort& address : config.consul->listen_dns) own.emplace_back("listen-dns", address);
  }
  return own;
}

bool HostsOverlap(const std::string& one, const std::string& other) {
  const auto any = [](const std::string& host) { return host == "0.0.0.0" || host == "::"; };
  return one == other || any(one) || any(other);
}

// One without a host opens on those of --listen-etcd.
bool OpensOn(const ServeConfig& config, const coord::SpacePort& port, const std::string& host) {
  if (!port.host.empty()) return HostsOverlap(port.host, host);
  return std::ranges::any_of(config.listen_etcd,
                             [&host](const ClientAddress& address) { return HostsOverlap(address.at.host, host); });
}

}  // namespace

Status CheckNotOwnPorts(const ServeConfig& config, const std::vector<coord::SpacePort>& ports) {
  for (const auto& [flag, own] : OwnPortsOf(config)) {
    for (const coord::SpacePort& port : ports) {
      if (own.port != port.port || !OpensOn(config, port, own.host)) continue;
      return Status::InvalidArgument("quorate: node " + config.name + " has port " + std::to_string(own.port) +
                                     " for itself (--" + flag + "): choose another");
    }
  }
  return Status::Ok();
}

}  // namespace quorate::server::spaces
