#include "node/config/own_ports.h"

#include <algorithm>
#include <string>
#include <utility>

#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"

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

}  // namespace

std::vector<std::string> HostsOf(const ServeConfig& config, const coord::SpacePort& port) {
  if (!port.host.empty()) return {port.host};
  std::vector<std::string> hosts;
  for (const ClientAddress& own : config.listen_etcd) {
    if (own.at.port == 0) continue;
    if (IsWildcard(own.at.host)) return {own.at.host};
    hosts.push_back(own.at.host);
  }
  if (hosts.empty()) hosts.emplace_back("127.0.0.1");
  return hosts;
}

bool UsesTls(const ServeConfig& config, const coord::SpacePort& port) {
  using enum coord::SpacePort::Wire;
  if (port.wire == kZooKeeper) return config.zookeeper != nullptr && config.zookeeper->access.listen_secure;
  return port.wire != kDns && config.etcd_tls.enabled();
}

Status CheckNotOwnPorts(const ServeConfig& config, const std::vector<coord::SpacePort>& ports) {
  for (const auto& [flag, own] : OwnPortsOf(config)) {
    const auto overlaps = [&reserved_host = own.host](const std::string& host) {
      return host == reserved_host || IsWildcard(host) || IsWildcard(reserved_host);
    };
    for (const coord::SpacePort& port : ports) {
      if (own.port != port.port || std::ranges::none_of(HostsOf(config, port), overlaps)) continue;
      return Status::InvalidArgument("quorate: node " + config.name + " has port " + std::to_string(own.port) +
                                     " for itself (--" + flag + "): choose another");
    }
  }
  return Status::Ok();
}

}  // namespace quorate::server::spaces
