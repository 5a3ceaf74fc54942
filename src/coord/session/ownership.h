// These functions keep ZooKeeper sessions out of reach of the etcd and lock APIs.
//
// Leases, lock sessions and ZooKeeper sessions share one table and one id space, and every ephemeral znode reveals the
// id of its session. Without this check, a client could use that id as a lease. Consul sessions have their own table.
// Call the functions on the space's strand.
#pragma once

#include <cstdint>

#include "coord/state.h"

namespace quorate::coord {

inline constexpr std::uint32_t kPrivateSessionsLevel = 11;

// If true, commands of the etcd and lock APIs must treat `id` as a session that does not exist.
inline bool IsPrivateSession(const State& state, std::int64_t id) {
  return state.level.now() >= kPrivateSessionsLevel &&
         state.znodes.sessions().contains(SessionId(static_cast<std::uint64_t>(id)));
}

// Returns true if a put may attach its key to `lease`. A put without a lease passes 0.
inline bool MayAttachTo(const State& state, std::int64_t lease) {
  return lease == 0 || (state.sessions.Exists(lease) && !IsPrivateSession(state, lease));
}

}  // namespace quorate::coord
