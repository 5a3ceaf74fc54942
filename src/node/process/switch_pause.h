// Describes the pause of a switch for the dry runs of etcd, ZooKeeper and Consul. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quorate::server {

// A lease or session that its client must renew.
struct RenewedClaim {
  std::string name;  // Such as "lease 694d".
  std::uint64_t ttl_ns = 0;
};

// Returns lines with the pause, and with the claims that it puts at risk. The servers restart every TTL after a switch,
// but a client gives its claim up if it cannot renew it in time. Clients renew at half of the TTL at the latest.
std::string DescribePause(std::uint64_t pause_ns, std::vector<RenewedClaim> claims);

}  // namespace quorate::server
