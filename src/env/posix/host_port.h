// HostPort: "host:port" as flags write it; an IPv6 address stands in brackets. A socket file is one too, where clients
// are served: its host is "unix://PATH", and it has no port. Thread rule: plain values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace quorate::env {

struct HostPort {
  std::string host;  // a name or an address, without brackets
  std::uint16_t port = 0;
  std::string ToString() const;
  friend bool operator==(const HostPort&, const HostPort&) = default;
};

// INVALID_ARGUMENT says what is wrong with `text`.
Result<HostPort> ParseHostPort(std::string_view text);

// The host of a listen address. A caller that must not block looks the name up beforehand, and passes its addresses.
struct ListenHost {
  // NOLINTBEGIN(google-explicit-constructor): most callers have only the name.
  ListenHost(std::string host, std::vector<std::string> found = {})
      : name(std::move(host)), addresses(std::move(found)) {}
  ListenHost(const char* host) : name(host) {}
  // NOLINTEND(google-explicit-constructor)

  std::string name;
  std::vector<std::string> addresses;
};

// In etcd, ZooKeeper and Consul, "0.0.0.0" serves IPv6 too. Returns the host to bind for such a setting.
std::string WithBothFamilies(const std::string& host);
// Formats a socket's remote address. An IPv4 caller of a port for both families appears with its IPv4 address.
std::string FormatRemoteAddress(std::string_view host, std::uint16_t port);

inline constexpr std::string_view kSocketFileScheme = "unix://";
// The same of "unix://PATH"; a PATH that does not begin with a slash is relative, as in etcd.
Result<HostPort> ParseSocketFile(std::string_view text);
// PATH, if `host` is a socket file; else empty.
std::string SocketPathOf(std::string_view host);

}  // namespace quorate::env
