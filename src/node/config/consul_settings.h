// Settings holds the validated configuration of the Consul HTTP and DNS ports. docs/reference/consul.md lists the keys.
//
// server::Validate() creates the settings even if neither port is open. They are plain values.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "frontend/consul/options.h"
#include "frontend/dns/settings.h"
#include "node/config/config.h"

namespace quorate::server::consul {

struct Settings {
  std::vector<ClientAddress> listen;
  std::vector<HostPort> listen_dns;
  std::string advertise_address;  // If empty, derived from the listen address or the peer address.
  frontend::consul::Options api;  // The node name and address are not filled in here.
  frontend::dns::Settings dns;
  std::vector<net::IpNetwork> check_networks;

  bool enabled() const { return !listen.empty() || !listen_dns.empty(); }
};

// `listen` is the parsed --listen-consul. Returns INVALID_ARGUMENT with the flag, the key and the reason.
Result<Settings> ReadSettings(const ServeFlags& flags, std::vector<ClientAddress> listen);

}  // namespace quorate::server::consul
