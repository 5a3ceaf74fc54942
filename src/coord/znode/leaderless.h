// ZnodeLeaderlessTimeoutNs is how long a member keeps its ZooKeeper clients while it has no leader. The ZooKeeper
// frontend enforces this limit, and the leader relies on it when it postpones the expiry of sessions
// (host/session_grace.h).
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time_units.h"

namespace quorate::coord {

// The timeout is long enough for one or two elections.
constexpr std::uint64_t ZnodeLeaderlessTimeoutNs(std::uint64_t election_ns) {
  return std::max<std::uint64_t>(1'500 * kMillisecond, 5 * election_ns);
}

}  // namespace quorate::coord
