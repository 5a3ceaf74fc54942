// How long a member keeps its ZooKeeper clients without a leader. The port enforces this, and the leader relies on it
// when it postpones the expiry of sessions (host/session_grace.h).
#pragma once

#include <algorithm>
#include <cstdint>

namespace quorate::coord {

// It is long enough for an election or two.
constexpr std::uint64_t ZnodeLeaderlessTimeoutNs(std::uint64_t election_ns) {
  return std::max<std::uint64_t>(1'500'000'000, 5 * election_ns);
}

}  // namespace quorate::coord
