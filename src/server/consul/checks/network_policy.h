// Enforces --check-networks, which limits the addresses that health checks may connect to. A client that registers a
// check chooses the request and can read the response. This policy is the only barrier between such a client and the
// services that only the member can reach. The functions are pure.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "net/ip_address.h"

namespace quorate::server::consul {

inline constexpr char kAddressRefused[] = " is not in --check-networks";  // Follows the address in the error.

// Returns PERMISSION_DENIED unless one of `networks` contains `address`. A loopback, link-local or cloud metadata
// address is allowed only by a network that lies entirely within its range, not by a wider one such as 0.0.0.0/0. Cloud
// providers serve credentials on such addresses.
Status CheckAddressAllowed(const std::vector<net::IpNetwork>& networks, const net::IpAddress& address);

bool IsLoopbackHost(const std::string& host);  // True for "localhost" and for loopback addresses.

}  // namespace quorate::server::consul
