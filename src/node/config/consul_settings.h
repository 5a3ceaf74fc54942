// Settings: what Consul's port was asked for, checked. docs/reference/consul.md lists the keys.
//
// Made by server::Validate, also where no such port is open. Plain values, no thread rule.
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
  std::string advertise_address;  // empty: where the port listens, or where the other members reach this one
  frontend::consul::Options api;  // but for node and address
  frontend::dns::Settings dns;
  std::vector<net::IpNetwork> check_networks;

  bool enabled() const { return !listen.empty() || !listen_dns.empty(); }
};

// INVALID_ARGUMENT names the flag, the key and what is wrong.
Result<Settings> ReadSettings(const ServeFlags& flags, std::vector<ClientAddress> listen);

}  // namespace quorate::server::consul
