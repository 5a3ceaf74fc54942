// What `--dns KEY=VALUE` sets (docs/guide/discovery.md). Read by server/consul. Thread rule: plain values.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/ip_address.h"

namespace quorate::frontend::dns {

struct Settings {
  std::string domain = "consul", alt_domain;          // in lower case, without a dot at the end
  std::uint32_t node_ttl = 0, negative_ttl = 0;       // seconds
  std::map<std::string, std::uint32_t> service_ttls;  // by name, or by its beginning and "*"
  bool only_passing = false;
  std::uint64_t udp_bytes = 8192;
  std::uint64_t rate_bytes = 64 * 1024;  // a second: see amplification.h
  std::vector<net::IpNetwork> trusted = *net::ParseNetworks("127.0.0.0/8,::1");
  std::string token;  // whose rights DNS has; empty: the default one

  std::uint32_t ServiceTtl(std::string_view lower_case_name) const;
};

// "KEY=VALUE,KEY=VALUE"; the value of `trusted` may have commas. INVALID_ARGUMENT says what is wrong.
Result<Settings> ParseSettings(std::string_view list);

}  // namespace quorate::frontend::dns
