// IpAddress and IpNetwork are value types for IPv4 and IPv6 addresses and networks. An IPv4 address is always stored as
// ::ffff:a.b.c.d, so it compares equal however it was written or received. They may be used on any thread.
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
  static std::optional<IpAddress> FromBytes(std::string_view bytes);  // Requires 4 or 16 bytes.
  static IpAddress FromSockaddr(const sockaddr& socket);              // Returns "::" for other address families.

  bool v4() const;
  std::string_view bytes() const;  // 4 bytes for IPv4, 16 for IPv6.
  std::string ToString() const;
  IpAddress Prefix(unsigned bits) const;  // Keeps the first `bits` bits of bytes() and clears the rest.
  friend auto operator<=>(const IpAddress&, const IpAddress&) = default;

 private:
  std::array<char, 16> bytes_{};
};

struct IpNetwork {
  IpAddress first;
  unsigned bits = 0;

  // An IPv6 network, even ::/0, contains no IPv4 address.
  bool Contains(const IpAddress& address) const { return address.v4() == first.v4() && address.Prefix(bits) == first; }
  bool Contains(const IpNetwork& other) const { return other.bits >= bits && Contains(other.first); }
};

// Returns true for "localhost", and for the loopback addresses of both families in any spelling.
bool IsLoopback(std::string_view host);

// Parses a list such as "10.0.0.0/8, fd00::/8, 127.0.0.1". An INVALID_ARGUMENT error names the invalid element.
Result<std::vector<IpNetwork>> ParseNetworks(std::string_view list);

}  // namespace quorate::net
