// Whom a check may call (--check-networks). Whoever registers a check chooses a request and reads its answer, so this
// is all that keeps him from what only the member can reach. Asked by probe.cc of each address. Thread rule: pure.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "net/ip_address.h"

namespace quorate::server::consul {

// The host itself and its link, where clouds hand out credentials, count only by a network that lies within them.
Status CheckAddressAllowed(const std::vector<net::IpNetwork>& networks, const net::IpAddress& address);

bool IsLoopbackHost(const std::string& host);  // "localhost", or an address of loopback

}  // namespace quorate::server::consul
