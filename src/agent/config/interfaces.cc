#include "agent/config/interfaces.h"

#include <ifaddrs.h>
#include <net/if.h>

#include <algorithm>
#include <bit>
#include <memory>

#include "toolkit/default_route.h"

namespace quorate::cli::consul {
namespace {

constexpr std::string_view kNetworksPrivateToConsul =
    "10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 169.254.0.0/16, 172.16.0.0/12, 192.0.0.0/24, 192.0.2.0/24, 192.88.99.0/24,"
    "192.168.0.0/16, 198.18.0.0/15, ::1, fe80::/10, fc00::/7, fec0::/10, 2001:db8::/32";

unsigned PrefixBitsOf(const sockaddr* mask) {
  if (mask == nullptr) return 0;
  const net::IpAddress address = net::IpAddress::FromSockaddr(*mask);
  unsigned bits = 0;
  for (const unsigned char byte : address.bytes()) bits += std::popcount(byte);
  return bits;
}

}  // namespace

InterfaceAddresses ListInterfaceAddresses() {
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return {};
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(first, freeifaddrs);
  const std::string default_interface = DefaultInterface();
  InterfaceAddresses addresses;
  for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
    const sockaddr* address = entry->ifa_addr;
    if (address == nullptr || (address->sa_family != AF_INET && address->sa_family != AF_INET6)) continue;
    const std::string label = entry->ifa_name;
    const std::string name = label.substr(0, label.find(':'));  // An alias such as eth0:1 belongs to eth0.
    addresses.push_back({name, net::IpAddress::FromSockaddr(*address), PrefixBitsOf(entry->ifa_netmask),
                         entry->ifa_flags, name == default_interface});
  }
  std::ranges::stable_sort(addresses, {}, [](const InterfaceAddress& one) { return if_nametoindex(one.name.c_str()); });
  return addresses;
}

bool IsInNetworks(const net::IpAddress& address, std::string_view networks) {
  const std::vector<net::IpNetwork> parsed = *net::ParseNetworks(networks);
  return std::ranges::any_of(parsed, [&](const net::IpNetwork& network) { return network.Contains(address); });
}

Result<net::IpAddress> ChooseAdvertiseAddress(const InterfaceAddresses& interfaces, bool ipv4) {
  const auto is_external = [](const InterfaceAddress& one) { return (one.flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP; };
  const bool has_external = std::ranges::any_of(interfaces, is_external);
  std::vector<net::IpAddress> found;
  for (const InterfaceAddress& one : interfaces) {
    if ((one.flags & IFF_UP) == 0 || is_external(one) != has_external) continue;
    if (one.address.v4() == ipv4 && IsInNetworks(one.address, kNetworksPrivateToConsul) == ipv4)
      found.push_back(one.address);
  }
  if (found.size() == 1) return found.front();
  const std::string kind = ipv4 ? "private IPv4" : "public IPv6";
  return Status::InvalidArgument((found.empty() ? "No " + kind + " address" : "Multiple " + kind + " addresses") +
                                 " found. Please configure one with 'bind' and/or 'advertise'.");
}

}  // namespace quorate::cli::consul
