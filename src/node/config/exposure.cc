#include "node/config/exposure.h"

#include <algorithm>
#include <string>

#include "net/http/header_fields.h"
#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

bool HasConsulAcls(const ServeConfig& config) {
  return config.consul != nullptr && config.consul->api.acl.enabled;
}

bool HasOwnProtection(const ServeConfig& config, coord::SpacePort::Wire protocol) {
  using enum coord::SpacePort::Wire;
  return protocol == kZooKeeper || (protocol != kEtcd && HasConsulAcls(config));
}

bool ServesProtectedData(const ServeConfig& config, const coord::Space& space) {
  const auto is_in_table = [&](const coord::SpacePort& port) { return HasOwnProtection(config, port.wire); };
  const auto is_in_flags = [&](const SpaceAddress& port) {
    return port.space == space.name && HasOwnProtection(config, port.protocol);
  };
  return std::ranges::any_of(space.ports, is_in_table) || std::ranges::any_of(config.listen_spaces, is_in_flags);
}

}  // namespace

frontend::etcd::SpaceProtection ProtectionOf(const ServeConfig& config, const coord::Space& space) {
  const bool is_guarded = !config.insecure && ServesProtectedData(config, space);
  return {.admission = space.admission(), .guards_administration = is_guarded, .has_guarded_data = is_guarded};
}

frontend::etcd::SpaceProtection ProtectionOfDefault(const ServeConfig& config, const coord::SpaceTable& table) {
  const zookeeper::Settings* settings = config.zookeeper.get();
  const bool serves_zookeeper = settings != nullptr && (!settings->listen.empty() || settings->auth.listen_secure);
  const bool has_protected_space = std::ranges::any_of(table.all(), [&config](const auto& row) {
    return row.second.admission() != coord::SpaceAdmission::kAnyone || ServesProtectedData(config, row.second);
  });
  if (config.insecure) return {};

  const bool has_guarded_data = serves_zookeeper || HasConsulAcls(config);
  return {.guards_administration = has_guarded_data || has_protected_space, .has_guarded_data = has_guarded_data};
}

net::BrowserPolicy BrowserPolicyOf(const ServeConfig& config) {
  net::BrowserPolicy policy{.origins = config.http.origins};
  const auto add = [&policy](const std::string& host) { policy.host_names.insert(net::LowerCase(host)); };
  add(config.listen_admin.host);
  add(config.advertise_peer.host);
  for (const std::string& host : config.http.hosts) add(host);
  for (const ClientAddress& address : config.listen_etcd) add(address.host_port.host);
  for (const SpaceAddress& own : config.listen_spaces) add(own.address.host_port.host);
  for (const std::string& url : config.advertise_etcd) {
    if (const Result<HostPort> address = ParseAddress(url); address.ok()) add(address->host);
  }
  policy.host_names.erase("");
  return policy;
}

}  // namespace quorate::server
