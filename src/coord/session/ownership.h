// Keeps ZooKeeper's sessions out of reach of the etcd and lock APIs.
//
// Leases, the sessions of locks and ZooKeeper's sessions share one table and one range of ids, and every ephemeral
// znode shows the id of its session. Consul's sessions are in a table of their own. Thread rule: the state's thread.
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

// Whether a put may attach its key to `lease`. A put without a lease has 0.
inline bool MayAttachTo(const State& state, std::int64_t lease) {
  return lease == 0 || (state.sessions.Exists(lease) && !IsPrivateSession(state, lease));
}

}  // namespace quorate::coord
