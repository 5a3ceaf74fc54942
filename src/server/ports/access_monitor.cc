#include "server/ports/access_monitor.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/auth/auth.h"
#include "coord/znode/tree.h"
#include "frontend/consul/rights.h"
#include "net/ip_address.h"
#include "node/config/admin_access.h"
#include "node/config/consul_settings.h"
#include "node/config/exposure.h"
#include "node/config/reserved_ports.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

using health::ListenerAccess;
using PortProtocol = coord::SpacePort::Wire;

constexpr std::uint64_t kRefreshIntervalNs = kSecond;
constexpr std::uint64_t kRefreshIntervalPerReplicaNs = 2 * kMillisecond;

bool IsOnLoopback(const HostPort& address) {
  return net::IsLoopback(address.host);
}

ListenerAccess MakeListener(const ServeConfig& config, const char* protocol, const char* protection,
                            const HostPort& address) {
  const bool is_local = IsOnLoopback(address) || address.host.starts_with(env::kSocketFileScheme);
  return {protocol, protection, address.ToString(), !is_local && !config.insecure};
}

// Describes a listener for clients. `address.tls` means the TLS settings of that protocol.
ListenerAccess DescribeListener(const ServeConfig& config, PortProtocol protocol_kind, const ClientAddress& address) {
  const auto make_listener = [&](const char* protocol, const char* protection) {
    return MakeListener(config, protocol, protection, address.host_port);
  };
  if (protocol_kind == PortProtocol::kDns) {
    // Without the exemption, the port stays closed.
    if (config.require_auth && !config.anonymous_dns)
      return make_listener(ListenerAccess::kDns, ListenerAccess::kCredentials);
    const bool denies =
        config.consul != nullptr && config.consul->api.acl.enabled && !config.consul->api.acl.default_allow;
    const bool is_public = denies && config.consul->api.acl.public_dns && config.consul->dns.token.empty();
    if (denies && !is_public) return make_listener(ListenerAccess::kDns, ListenerAccess::kAclDeny);
    return make_listener(ListenerAccess::kDns, config.require_auth ? ListenerAccess::kExempt : ListenerAccess::kOpen);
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
    all.push_back(MakeListener(config, ListenerAccess::kAdmin, protection, config.listen_admin));
  }
  if (config.listen_peer.port != 0) {
    all.push_back(MakeListener(config, ListenerAccess::kPeer, ProtectionOfPeerPort(config), config.listen_peer));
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
    const bool has_own_ca = space.admission() == coord::SpaceAdmission::kOwnCa;
    if (has_own_ca && !config.require_auth && protocol_kind != PortProtocol::kDns)
      listener.protection = ListenerAccess::kCertificate;
    kinds.insert(std::move(listener));
  };
  for (const coord::SpacePort& port : space.ports) {
    for (const std::string& host : ListenHosts(config, port)) add(port.wire, {{host, 1}, UsesTls(config, port)});
  }
  for (const SpaceAddress& space_address : config.listen_spaces) {
    if (space_address.space == space.name) add(space_address.protocol, space_address.address);
  }
  return {kinds.begin(), kinds.end()};
}

void MarkGuarded(std::vector<ListenerAccess>* listeners) {
  for (ListenerAccess& listener : *listeners) {
    const bool serves_etcd = listener.protocol == ListenerAccess::kEtcd || listener.protocol == ListenerAccess::kAdmin;
    if (serves_etcd && listener.protection == ListenerAccess::kOpen) listener.protection = ListenerAccess::kGuarded;
  }
}

// Without a token of its own or a default token, DNS has the rights of the anonymous token.
void MarkDnsWithoutToken(const ServeConfig& config, const coord::consul::Store& store,
                         std::vector<ListenerAccess>* listeners) {
  if (config.consul == nullptr || !config.consul->dns.token.empty() || !config.consul->api.acl.default_token.empty())
    return;
  if (const auto* token = store.Find<coord::consul::Token>(frontend::consul::kAnonymousToken)) {
    const coord::consul::Grants& grants = token->grants;
    const bool has_rights = !grants.policies.empty() || !grants.services.empty() || !grants.nodes.empty() ||
                            !grants.templated.empty() || !token->roles.empty() || !token->legacy_rules.empty();
    if (has_rights) return;
  }

  for (ListenerAccess& listener : *listeners) {
    if (listener.protocol == ListenerAccess::kDns && listener.protection == ListenerAccess::kAclDeny)
      listener.protection = ListenerAccess::kNoToken;
  }
}

}  // namespace

Status CheckMayFound(const ServeConfig& config) {
  const bool replaces_other_server = config.uses_etcd_flags || !config.zoo_cfg.empty() ||
                                     (config.consul != nullptr && config.consul->api.is_consul_server());
  if (replaces_other_server) return Status::Ok();

  std::vector<ListenerAccess> listeners = ListenersOfAllSpaces(config);
  std::ranges::copy(ListenersOfDefault(config), std::back_inserter(listeners));
  for (const SpaceAddress& port : config.listen_spaces)
    listeners.push_back(DescribeListener(config, port.protocol, port.address));
  std::string open_ports;
  for (const ListenerAccess& listener : listeners) {
    if (listener.is_undeclared && listener.AllowsAnonymousChanges())
      open_ports += (open_ports.empty() ? "" : ", ") + listener.protocol + " port " + listener.address;
  }
  if (open_ports.empty()) return Status::Ok();

  const std::string secure_way =
      config.in_pod ? "install with TLS (docs/guide/kubernetes.md)"
                    : "run `quorate init ADDRESS` on one machine, and the command that it prints on the others";
  const std::string open_way = config.in_pod ? "set QUORATE_INSECURE=true. Then delete the waiting pods"
                                             : "pass --insecure, or set QUORATE_INSECURE=true";
  return Status::FailedPrecondition(
      "no cluster was founded, because anyone who reaches this machine could change it (" + open_ports +
      "). For a secure cluster, " + secure_way + ". For an open one, " + open_way +
      (config.members.size() > 1 ? ". If the cluster exists already, start its other members first" : ""));
}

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
  std::vector<ListenerAccess> of_default = ListenersOfDefault(config_);
  MarkDnsWithoutToken(config_, machine.consul().store(), &of_default);
  if (ProtectionOfDefault(config_, machine.spaces()).guards_administration) {
    MarkGuarded(&report_.listeners);
    MarkGuarded(&of_default);
  }
  report_.Add({true, machine.auth().enabled(), machine.znodes().tree().HasAcls(), std::move(of_default), {}});

  for (const auto& [group, replica] : manager_.replicas().all()) {
    const coord::Space* space = machine.spaces().Find(group);
    const spaces::Replica::Stats stats = replica->stats();
    if (space == nullptr || space->phase != coord::Space::Phase::kServing || !stats.caught_up_once) continue;
    const frontend::etcd::SpaceProtection protection = ProtectionOf(config_, *space);
    report_.Add({.has_users = stats.auth_enabled,
                 .znode_acls = stats.has_znode_acls,
                 .listeners = ListenersOfSpace(config_, *space),
                 .names = {space->name},
                 .is_closed = protection.admission != coord::SpaceAdmission::kAnyone,
                 .is_guarded = protection.guards_administration});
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
