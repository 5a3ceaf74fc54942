#include "node/config/reserved_ports.h"

#include <algorithm>
#include <string>
#include <utility>

#include "node/config/consul_settings.h"
#include "node/config/require_auth.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

// Returns the node's own ports with the names of their flags. A single node reserves its peer port too, although it
// does not open that port until a second member is added.
std::vector<std::pair<const char*, HostPort>> ReservedPorts(const ServeConfig& config) {
  std::vector<std::pair<const char*, HostPort>> reserved{
      {"listen-peer", config.listen_peer.port != 0 ? config.listen_peer : config.advertise_peer},
      {"listen-admin", config.listen_admin}};
  for (const ClientAddress& address : config.listen_etcd) reserved.emplace_back("listen-etcd", address.host_port);
  for (const ClientAddress& address : config.listen_metrics)
    reserved.emplace_back("listen-metrics-urls", address.host_port);
  if (config.zookeeper) {
    for (const HostPort& address : config.zookeeper->listen) reserved.emplace_back("listen-zookeeper", address);
    if (const auto& secure = config.zookeeper->auth.listen_secure) reserved.emplace_back("zookeeper", *secure);
  }
  if (config.consul) {
    for (const ClientAddress& address : config.consul->listen)
      reserved.emplace_back("listen-consul", address.host_port);
    for (const HostPort& address : config.consul->listen_dns) reserved.emplace_back("listen-dns", address);
  }
  return reserved;
}

}  // namespace

std::vector<std::string> ListenHosts(const ServeConfig& config, const coord::SpacePort& port) {
  if (!port.host.empty()) return {port.host};
  std::vector<std::string> hosts;
  for (const ClientAddress& address : config.listen_etcd) {
    if (address.host_port.port == 0) continue;
    if (IsWildcard(address.host_port.host)) {
      const HostPort ipv6_wildcard{"::", address.host_port.port};
      const bool has_both_families =
          std::ranges::contains(config.listen_etcd, ipv6_wildcard, &ClientAddress::host_port);
      return {has_both_families ? ipv6_wildcard.host : address.host_port.host};
    }
    hosts.push_back(address.host_port.host);
  }
  if (hosts.empty()) hosts.emplace_back("127.0.0.1");
  return hosts;
}

bool UsesTls(const ServeConfig& config, const coord::SpacePort& port) {
  using enum coord::SpacePort::Wire;
  if (port.wire == kZooKeeper) return config.zookeeper != nullptr && config.zookeeper->auth.listen_secure;
  return port.wire != kDns && config.etcd_tls.enabled();
}

Status CheckPortsNotReserved(const ServeConfig& config, const std::vector<coord::SpacePort>& ports) {
  for (const coord::SpacePort& port : ports)
    RETURN_IF_ERROR(CheckSpacePortRequiresAuth(config, port.wire, UsesTls(config, port)));
  for (const auto& [flag, reserved] : ReservedPorts(config)) {
    const auto overlaps = [&reserved_host = reserved.host](const std::string& host) {
      return host == reserved_host || IsWildcard(host) || IsWildcard(reserved_host);
    };
    for (const coord::SpacePort& port : ports) {
      if (reserved.port != port.port || std::ranges::none_of(ListenHosts(config, port), overlaps)) continue;
      return Status::InvalidArgument("quorate: node " + config.name + " has port " + std::to_string(reserved.port) +
                                     " for itself (--" + flag + "): choose another");
    }
  }
  return Status::Ok();
}

}  // namespace quorate::server
