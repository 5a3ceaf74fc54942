// IP addresses and networks as values. Used by DNS and by health checks. Thread rule: plain values.
//
// Invariant: an IPv4 address has one form, ::ffff:a.b.c.d, however it was written or has arrived.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

struct sockaddr;

namespace quorate::net {

class IpAddress {
 public:
  static std::optional<IpAddress> Parse(std::string_view text);
  static std::optional<IpAddress> FromBytes(std::string_view bytes);  // 4 or 16
  static IpAddress FromSockaddr(const sockaddr& socket);              // "::" if it is none of IP

  bool v4() const;
  std::string_view bytes() const;  // 4 or 16
  std::string ToString() const;
  IpAddress Prefix(unsigned bits) const;  // of bytes(); the rest is zero
  friend auto operator<=>(const IpAddress&, const IpAddress&) = default;

 private:
  std::array<char, 16> bytes_{};
};

struct IpNetwork {
  IpAddress first;
  unsigned bits = 0;

  // One of IPv6 holds no IPv4 address, not even ::/0.
  bool Contains(const IpAddress& address) const { return address.v4() == first.v4() && address.Prefix(bits) == first; }
  bool Contains(const IpNetwork& other) const { return other.bits >= bits && Contains(other.first); }
};

// "10.0.0.0/8, fd00::/8, 127.0.0.1". INVALID_ARGUMENT names the part that is wrong.
Result<std::vector<IpNetwork>> ParseNetworks(std::string_view list);

}  // namespace quorate::net
