#include "server/ports/access_survey.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "coord/auth/auth.h"
#include "coord/znode/tree.h"
#include "node/config/admin_access.h"
#include "node/config/consul_settings.h"
#include "node/config/own_ports.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

using health::ListenerAccess;
using SurveyedWire = coord::SpacePort::Wire;

constexpr std::uint64_t kSurveyIntervalNs = 1'000'000'000;
constexpr std::uint64_t kSurveyIntervalPerReplicaNs = 2'000'000;

// Describes a listener for clients. `address.tls` means the TLS settings of that protocol.
ListenerAccess DescribeListener(const ServeConfig& config, SurveyedWire wire, const ClientAddress& address) {
  const auto with = [&](const char* protocol, const char* protection) {
    return ListenerAccess{protocol, protection, address.at.ToString()};
  };
  if (wire == SurveyedWire::kDns) {
    const bool denies = config.consul != nullptr && config.consul->api.acl.enabled && !config.consul->api.acl.allow;
    return with(ListenerAccess::kDns, denies ? ListenerAccess::kAclDeny : ListenerAccess::kOpen);
  }
  if (wire == SurveyedWire::kZooKeeper) {
    const zookeeper::Settings* settings = config.zookeeper.get();
    const char* protection = ListenerAccess::kOpen;
    if (settings != nullptr && settings->service.skip_acls) protection = ListenerAccess::kSkipAcls;
    if (settings != nullptr && !settings->service.required_schemes.empty()) protection = ListenerAccess::kLogin;
    if (address.tls && RequiresCertificate(settings->access.tls->options())) protection = ListenerAccess::kCertificate;
    return with(ListenerAccess::kZooKeeper, protection);
  }
  const char* protocol = wire == SurveyedWire::kEtcd ? ListenerAccess::kEtcd : ListenerAccess::kConsul;
  if (address.tls && RequiresCertificate(config.etcd_tls)) return with(protocol, ListenerAccess::kCertificate);
  if (address.at.host.starts_with(env::kSocketFileScheme)) return with(protocol, ListenerAccess::kSocketFile);
  const bool acls = wire == SurveyedWire::kConsul && config.consul != nullptr && config.consul->api.acl.enabled;
  if (!acls) return with(protocol, ListenerAccess::kOpen);
  return with(protocol, config.consul->api.acl.allow ? ListenerAccess::kAclAllow : ListenerAccess::kAclDeny);
}

const char* ProtectionOfPeerPort(const ServeConfig& config) {
  if (RequiresCertificate(config.peer_tls)) return ListenerAccess::kCertificate;
  const std::string& host = config.listen_peer.host;
  const bool loopback = host.starts_with("127.") || host == "localhost" || host == "::1";
  return loopback ? ListenerAccess::kLoopback : ListenerAccess::kOpen;
}

std::vector<ListenerAccess> ListenersOfAllSpaces(const ServeConfig& config) {
  std::vector<ListenerAccess> all;
  all.reserve(config.listen_etcd.size());
  for (const ClientAddress& address : config.listen_etcd) {
    all.push_back(DescribeListener(config, SurveyedWire::kEtcd, address));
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
  const auto add = [&](SurveyedWire wire, const ClientAddress& at) {
    all.push_back(DescribeListener(config, wire, at));
  };
  for (const SpaceAddress& to : config.listen_spaces) {
    if (to.space == coord::kDefaultSpace) add(to.wire, to.address);
  }
  if (config.consul != nullptr) {
    for (const ClientAddress& address : config.consul->listen) add(SurveyedWire::kConsul, address);
    for (const HostPort& at : config.consul->listen_dns) add(SurveyedWire::kDns, {at});
  }
  for (const ClientAddress& address : config.listen_metrics) {
    const bool closed = address.tls && RequiresCertificate(config.etcd_tls);
    all.push_back({ListenerAccess::kMetrics, closed ? ListenerAccess::kCertificate : ListenerAccess::kMonitoring,
                   address.at.ToString()});
  }
  if (config.zookeeper == nullptr) return all;
  for (const HostPort& at : config.zookeeper->listen) add(SurveyedWire::kZooKeeper, {at});
  if (const auto& at = config.zookeeper->access.listen_secure) add(SurveyedWire::kZooKeeper, {*at, true});
  const zookeeper::WordsSettings& words = config.zookeeper->words;
  if (words.admin.at.port != 0) {
    all.push_back({ListenerAccess::kAdminServer, ListenerAccess::kOpen, words.admin.at.ToString()});
  }
  if (words.metrics.at.port != 0) {
    all.push_back({ListenerAccess::kMetrics, ListenerAccess::kMonitoring, words.metrics.at.ToString()});
  }
  return all;
}

// The result has no addresses, so that spaces with ports of the same kinds fall into one group.
std::vector<ListenerAccess> ListenersOfSpace(const ServeConfig& config, const coord::Space& space) {
  std::set<ListenerAccess> kinds;
  const auto add = [&](SurveyedWire wire, const ClientAddress& address) {
    ListenerAccess listener = DescribeListener(config, wire, address);
    listener.address.clear();
    kinds.insert(std::move(listener));
  };
  for (const coord::SpacePort& port : space.ports) add(port.wire, {{}, spaces::UsesTls(config, port)});
  for (const SpaceAddress& to : config.listen_spaces) {
    if (to.space == space.name) add(to.wire, to.address);
  }
  return {kinds.begin(), kinds.end()};
}

}  // namespace

void AccessSurvey::Poll(std::uint64_t now_ns) {
  if (now_ns >= earliest_ns_ + kSurveyIntervalNs) Refresh(now_ns);
}

void AccessSurvey::Refresh(std::uint64_t now_ns) {
  if (now_ns < earliest_ns_ || !system_group_.catch_up_state().once()) return;
  earliest_ns_ = now_ns + kSurveyIntervalPerReplicaNs * manager_.replicas().all().size();
  Survey();
  LogNewFindings();
}

void AccessSurvey::Survey() {
  coord::Machine& machine = system_group_.machine();
  report_ = {ListenersOfAllSpaces(config_), {}};
  report_.Add({true, machine.auth().enabled(), machine.znodes().tree().HasAcls(), ListenersOfDefault(config_), {}});
  for (const auto& [group, replica] : manager_.replicas().all()) {
    const coord::Space* space = machine.spaces().Find(group);
    const fleet::Replica::Figures figures = replica->figures();
    if (space == nullptr || space->phase != coord::Space::Phase::kServing || !figures.caught_up_once) continue;
    report_.Add({false, figures.users, figures.znode_acls, ListenersOfSpace(config_, *space), {space->name}});
  }
}

void AccessSurvey::LogNewFindings() {
  const std::set<std::vector<std::string>> logged = std::exchange(logged_, {});
  warnings_ = 0;
  for (const health::Finding& finding : health::CheckAccess({{config_.name, &report_}})) {
    const bool warning = finding.severity == health::Severity::kWarning;
    warnings_ += warning ? 1 : 0;
    logged_.insert(finding.details);
    if (logged.contains(finding.details)) continue;
    std::string line = "access to " + finding.what;
    for (const std::string& detail : finding.details) line.append("; ").append(detail);
    warning ? LogWarn(line + " (docs/access.md)") : LogInfo(line);
  }
}

}  // namespace quorate::server
