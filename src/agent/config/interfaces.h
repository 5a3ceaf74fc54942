// Lists and classifies the addresses of this host's network interfaces. Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/ip_address.h"

namespace quorate::cli::consul {

struct InterfaceAddress {
  std::string name;
  net::IpAddress address;
  unsigned prefix_bits = 0;
  unsigned flags = 0;  // IFF_UP and so on.
  bool has_default_route = false;
};
using InterfaceAddresses = std::vector<InterfaceAddress>;

InterfaceAddresses ListInterfaceAddresses();  // In the order of the interfaces' indexes.

// `networks` must be a valid list for net::ParseNetworks.
bool IsInNetworks(const net::IpAddress& address, std::string_view networks);

// Returns the address that Consul advertises if it is bound to all addresses: the only private IPv4 address, or the
// only public IPv6 address. Loopback counts only on a host that has no other interface up.
Result<net::IpAddress> ChooseAdvertiseAddress(const InterfaceAddresses& interfaces, bool ipv4);

}  // namespace quorate::cli::consul
