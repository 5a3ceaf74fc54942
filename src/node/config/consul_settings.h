// Settings holds the validated configuration of the Consul HTTP and DNS ports. docs/reference/consul.md lists the keys.
//
// server::Validate() creates the settings even if neither port is open. They are plain values.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "frontend/consul/options.h"
#include "frontend/dns/settings.h"
#include "net/http/http_filter.h"
#include "node/config/config.h"

namespace quorate::server::consul {

struct Settings {
  std::vector<ClientAddress> listen;
  std::vector<HostPort> listen_dns;
  std::string advertise_address;  // If empty, derived from the listen address or the peer address.
  frontend::consul::Options api;  // The node name and address are not filled in here.
  frontend::dns::Settings dns;
  std::vector<net::IpNetwork> check_networks;

  // `consul agent -server` sets these for the port of `default`, which then serves only agents and other servers.
  net::HttpFilter filter;               // Replaces the redirection to the console.
  std::function<void()> before_listen;  // Releases the addresses, which a temporary listener has held until then.
  std::vector<net::IpNetwork> inherited_check_networks;  // For checks that its node had before it had an agent.
  // The ports of that server's own agent, which `doctor` reports.
  std::vector<HostPort> agent_http, agent_https, agent_dns;
  env::TlsOptions agent_tls;

  const std::vector<net::IpNetwork>& probe_networks() const {
    return api.is_consul_server() ? inherited_check_networks : check_networks;
  }
  bool enabled() const { return !listen.empty() || !listen_dns.empty(); }
};

// `listen` is the parsed --listen-consul. Returns INVALID_ARGUMENT with the flag, the key and the reason.
Result<Settings> ReadSettings(const ServeFlags& flags, std::vector<ClientAddress> listen);

bool IsConsulVersion(std::string_view text);  // Such as 1.21.4 or 1.21.4+ent.

}  // namespace quorate::server::consul
