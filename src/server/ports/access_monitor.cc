#include "server/ports/access_monitor.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/auth/auth.h"
#include "coord/znode/tree.h"
#include "node/config/admin_access.h"
#include "node/config/consul_settings.h"
#include "node/config/reserved_ports.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

using health::ListenerAccess;
using PortProtocol = coord::SpacePort::Wire;

constexpr std::uint64_t kRefreshIntervalNs = kSecond;
constexpr std::uint64_t kRefreshIntervalPerReplicaNs = 2 * kMillisecond;

// Describes a listener for clients. `address.tls` means the TLS settings of that protocol.
ListenerAccess DescribeListener(const ServeConfig& config, PortProtocol protocol_kind, const ClientAddress& address) {
  const auto make_listener = [&](const char* protocol, const char* protection) {
    return ListenerAccess{protocol, protection, address.host_port.ToString()};
  };
  if (config.require_auth && protocol_kind == PortProtocol::kDns)  // Without the exemption, the port stays closed.
    return make_listener(ListenerAccess::kDns,
                         config.anonymous_dns ? ListenerAccess::kExempt : ListenerAccess::kCredentials);
  if (protocol_kind == PortProtocol::kDns) {
    const bool denies =
        config.consul != nullptr && config.consul->api.acl.enabled && !config.consul->api.acl.default_allow;
    return make_listener(ListenerAccess::kDns, denies ? ListenerAccess::kAclDeny : ListenerAccess::kOpen);
  }
  if (protocol_kind == PortProtocol::kZooKeeper) {
    const zookeeper::Settings* settings = config.zookeeper.get();
    const char* protection = ListenerAccess::kOpen;
    if (settings != nullptr && settings->service.skip_acls) protection = ListenerAccess::kSkipAcls;
    if (settings != nullptr && !settings->service.required_schemes.empty()) protection = ListenerAccess::kLogin;
    if (config.require_auth || (address.tls && RequiresCertificate(settings->auth.tls->options())))
      protection = ListenerAccess::kCertificate;
    return make_listener(ListenerAccess::kZooKeeper, protection);
  }
  const char* protocol = protocol_kind == PortProtocol::kEtcd ? ListenerAccess::kEtcd : ListenerAccess::kConsul;
  if (config.require_auth) return make_listener(protocol, ListenerAccess::kCredentials);
  if (address.tls && RequiresCertificate(config.etcd_tls)) return make_listener(protocol, ListenerAccess::kCertificate);
  if (address.host_port.host.starts_with(env::kSocketFileScheme))
    return make_listener(protocol, ListenerAccess::kSocketFile);
  const bool acls =
      protocol_kind == PortProtocol::kConsul && config.consul != nullptr && config.consul->api.acl.enabled;
  if (!acls) return make_listener(protocol, ListenerAccess::kOpen);
  return make_listener(protocol,
                       config.consul->api.acl.default_allow ? ListenerAccess::kAclAllow : ListenerAccess::kAclDeny);
}

bool IsOnLoopback(const HostPort& address) {
  return address.host.starts_with("127.") || address.host == "localhost" || address.host == "::1";
}

const char* ProtectionOfPeerPort(const ServeConfig& config) {
  if (RequiresCertificate(config.peer_tls)) return ListenerAccess::kCertificate;
  return IsOnLoopback(config.listen_peer) ? ListenerAccess::kLoopback : ListenerAccess::kOpen;
}

// Consul's agents trust the programs of their own host by design, so only the ports on the network are listed.
void AddPortsOfEmbeddedAgent(const ServeConfig& config, std::vector<ListenerAccess>* all) {
  for (const HostPort& at : config.consul->agent_http) {
    if (!IsOnLoopback(at)) all->push_back(DescribeListener(config, PortProtocol::kConsul, {at}));
  }
  for (const HostPort& at : config.consul->agent_dns) {
    if (!IsOnLoopback(at)) all->push_back(DescribeListener(config, PortProtocol::kDns, {at}));
  }
  for (const HostPort& at : config.consul->agent_https) {
    if (RequiresCertificate(config.consul->agent_tls)) {
      all->push_back({ListenerAccess::kConsul, ListenerAccess::kCertificate, at.ToString()});
    } else if (!IsOnLoopback(at)) {
      all->push_back(DescribeListener(config, PortProtocol::kConsul, {at}));
    }
  }
}

std::vector<ListenerAccess> ListenersOfAllSpaces(const ServeConfig& config) {
  std::vector<ListenerAccess> all;
  all.reserve(config.listen_etcd.size());
  for (const ClientAddress& address : config.listen_etcd) {
    all.push_back(DescribeListener(config, PortProtocol::kEtcd, address));
  }
  if (config.listen_admin.port != 0) {
    const char* protection = AdminServesGateway(config) ? ListenerAccess::kOpen : ListenerAccess::kMonitoring;
    all.push_back({ListenerAccess::kAdmin, protection, config.listen_admin.ToString()});
  }
  if (config.listen_peer.port != 0) {
    all.push_back({ListenerAccess::kPeer, ProtectionOfPeerPort(config), config.listen_peer.ToString()});
  }
  return all;
}

std::vector<ListenerAccess> ListenersOfDefault(const ServeConfig& config) {
  std::vector<ListenerAccess> all;
  const auto add = [&](PortProtocol protocol_kind, const ClientAddress& at) {
    all.push_back(DescribeListener(config, protocol_kind, at));
  };
  for (const SpaceAddress& space_address : config.listen_spaces) {
    if (space_address.space == coord::kDefaultSpace) add(space_address.protocol, space_address.address);
  }
  if (config.consul != nullptr) {
    for (const ClientAddress& address : config.consul->listen) add(PortProtocol::kConsul, address);
    for (const HostPort& at : config.consul->listen_dns) add(PortProtocol::kDns, {at});
    AddPortsOfEmbeddedAgent(config, &all);
  }
  for (const ClientAddress& address : config.listen_metrics) {
    const bool needs_certificate = address.tls && RequiresCertificate(config.etcd_tls);
    all.push_back({ListenerAccess::kMetrics,
                   needs_certificate ? ListenerAccess::kCertificate : ListenerAccess::kMonitoring,
                   address.host_port.ToString()});
  }
  if (config.zookeeper == nullptr) return all;
  for (const HostPort& at : config.zookeeper->listen) add(PortProtocol::kZooKeeper, {at});
  if (const auto& at = config.zookeeper->auth.listen_secure) add(PortProtocol::kZooKeeper, {*at, true});
  const zookeeper::AdminSettings& admin_settings = config.zookeeper->admin;
  if (admin_settings.admin_server.endpoint.port != 0) {
    all.push_back(
        {ListenerAccess::kAdminServer, ListenerAccess::kOpen, admin_settings.admin_server.endpoint.ToString()});
  }
  if (admin_settings.metrics.endpoint.port != 0) {
    all.push_back({ListenerAccess::kMetrics, ListenerAccess::kMonitoring, admin_settings.metrics.endpoint.ToString()});
  }
  return all;
}

// The result has no addresses, so that spaces with ports of the same kinds fall into one group.
std::vector<ListenerAccess> ListenersOfSpace(const ServeConfig& config, const coord::Space& space) {
  std::set<ListenerAccess> kinds;
  const auto add = [&](PortProtocol protocol_kind, const ClientAddress& address) {
    ListenerAccess listener = DescribeListener(config, protocol_kind, address);
    listener.address.clear();
    if (address.tls && !space.overrides.trusted_ca.empty()) {
      // The space's CA makes a certificate required, unless the node's settings make it optional.
      const env::TlsOptions& tls =
          protocol_kind == PortProtocol::kZooKeeper ? config.zookeeper->auth.tls->options() : config.etcd_tls;
      if (!config.require_auth && tls.asks != env::TlsOptions::Asks::kPolitely)
        listener.protection = ListenerAccess::kCertificate;
    }
    kinds.insert(std::move(listener));
  };
  for (const coord::SpacePort& port : space.ports) add(port.wire, {{}, UsesTls(config, port)});
  for (const SpaceAddress& space_address : config.listen_spaces) {
    if (space_address.space == space.name) add(space_address.protocol, space_address.address);
  }
  return {kinds.begin(), kinds.end()};
}

}  // namespace

void AccessMonitor::Poll(std::uint64_t now_ns) {
  if (now_ns >= earliest_refresh_ns_ + kRefreshIntervalNs) Refresh(now_ns);
}

void AccessMonitor::Refresh(std::uint64_t now_ns) {
  if (now_ns < earliest_refresh_ns_ || !system_group_.catch_up_state().caught_up_once()) return;
  earliest_refresh_ns_ = now_ns + kRefreshIntervalPerReplicaNs * manager_.replicas().all().size();
  BuildReport();
  LogNewFindings();
}

void AccessMonitor::BuildReport() {
  coord::Machine& machine = system_group_.machine();
  report_ = {ListenersOfAllSpaces(config_), {}};
  report_.Add({true, machine.auth().enabled(), machine.znodes().tree().HasAcls(), ListenersOfDefault(config_), {}});
  for (const auto& [group, replica] : manager_.replicas().all()) {
    const coord::Space* space = machine.spaces().Find(group);
    const spaces::Replica::Stats stats = replica->stats();
    if (space == nullptr || space->phase != coord::Space::Phase::kServing || !stats.caught_up_once) continue;
    report_.Add({false, stats.auth_enabled, stats.has_znode_acls, ListenersOfSpace(config_, *space), {space->name}});
  }
}

void AccessMonitor::LogNewFindings() {
  const std::set<std::vector<std::string>> logged = std::exchange(logged_, {});
  warnings_ = 0;
  for (const health::Finding& finding : health::CheckAccess({{config_.name, &report_}})) {
    const bool warning = finding.severity == health::Severity::kWarning;
    warnings_ += warning ? 1 : 0;
    logged_.insert(finding.details);
    if (logged.contains(finding.details)) continue;
    std::string line = "access to " + finding.message;
    for (const std::string& detail : finding.details) line.append("; ").append(detail);
    warning ? LogWarn(line + " (docs/guide/security.md)") : LogInfo(line);
  }
}

}  // namespace quorate::server
