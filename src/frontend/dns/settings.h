// Settings holds the values of `--dns KEY=VALUE`. docs/reference/discovery.md describes them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time_units.h"
#include "net/ip_address.h"

namespace quorate::frontend::dns {

inline constexpr std::uint64_t kRecursorTimeoutNsMax = kHour;

struct Settings {
  std::string domain = "consul", alt_domain;          // In lower case, without a trailing dot.
  std::uint32_t node_ttl = 0, negative_ttl = 0;       // In seconds.
  std::map<std::string, std::uint32_t> service_ttls;  // Keyed by service name, or by a prefix followed by "*".
  bool only_passing = false;
  std::uint64_t address_records_max = 0;  // For a response about a service. Zero means no limit.
  std::uint64_t udp_bytes = 8192;
  std::uint64_t rate_bytes = 64 * 1024;  // Per second. See amplification_limiter.h.
  std::vector<net::IpNetwork> trusted = *net::ParseNetworks("127.0.0.0/8,::1");
  std::string token;  // The ACL token for lookups. Empty means the default token.
  // Only an agent has recursors.
  std::uint64_t recursor_timeout_ns = 2 * kSecond;
  bool shuffles_recursors = false;

  std::uint32_t ServiceTtl(std::string_view lower_case_name) const;
};

// Parses "KEY=VALUE,KEY=VALUE". The value of `trusted` may contain commas. Fails with INVALID_ARGUMENT.
// A list that came over the network must not name a local file, so it is parsed with TokenFile::kIgnore.
enum class TokenFile : std::uint8_t { kRead, kIgnore };
Result<Settings> ParseSettings(std::string_view list, TokenFile token_file = TokenFile::kRead);

// A member refuses a list with a key that it does not know. An agent therefore sends the keys that are newer than
// version 0.9.0 in a list of their own, which older members ignore.
struct ForwardedSettings {
  std::string original, newer;
  friend bool operator==(const ForwardedSettings&, const ForwardedSettings&) = default;
};
ForwardedSettings SplitForForwarding(std::string_view list);

}  // namespace quorate::frontend::dns
