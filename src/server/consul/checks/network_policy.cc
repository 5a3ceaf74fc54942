#include "server/consul/checks/network_policy.h"

#include <algorithm>

#include "net/http/header_fields.h"

namespace quorate::server::consul {
namespace {

// The result is never destroyed, because a thread that fetches keys may still read it while the process exits.
const std::vector<net::IpNetwork>& PermanentNetworks(const char* text) {
  return *new std::vector<net::IpNetwork>(*net::ParseNetworks(text));
}

// A connection to the unspecified address goes to loopback.
const std::vector<net::IpNetwork>& LoopbackNetworks() {
  static const auto& networks = PermanentNetworks("127.0.0.0/8,::1,0.0.0.0/8,::");
  return networks;
}

// The link-local ranges, and the metadata services of AWS, Google and Alibaba that lie outside them.
const std::vector<net::IpNetwork>& MetadataNetworks() {
  static const auto& networks =
      PermanentNetworks("169.254.0.0/16,fe80::/10,fd00:ec2::/64,fd20:ce::254,100.100.100.200");
  return networks;
}

const net::IpNetwork* FindContainingNetwork(const std::vector<net::IpNetwork>& networks,
                                            const net::IpAddress& address) {
  const auto found = std::ranges::find_if(networks, [&](const auto& network) { return network.Contains(address); });
  return found == networks.end() ? nullptr : &*found;
}

}  // namespace

Status CheckAddressAllowed(const std::vector<net::IpNetwork>& networks, const net::IpAddress& address) {
  const net::IpNetwork* restricted = FindContainingNetwork(LoopbackNetworks(), address);
  if (restricted == nullptr) restricted = FindContainingNetwork(MetadataNetworks(), address);
  for (const net::IpNetwork& network : networks) {
    if (network.Contains(address) && (restricted == nullptr || restricted->Contains(network))) return Status::Ok();
  }
  std::string reason = address.ToString() + kAddressRefused;
  if (restricted != nullptr) reason += ", where loopback, link-local and metadata addresses must be named themselves";
  return {StatusCode::kPermissionDenied, reason};
}

bool IsLoopbackHost(const std::string& host) {
  const auto address = net::IpAddress::Parse(host);
  return address ? FindContainingNetwork(LoopbackNetworks(), *address) != nullptr : net::LowerCase(host) == "localhost";
}

}  // namespace quorate::server::consul
