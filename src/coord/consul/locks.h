// Connects Consul's keys to Quorate's own locks. A lock guard can protect Consul keys, and keys that a session holds
// appear in the list of locks. The functions run on the space's strand.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "coord/lock/types.h"

namespace quorate::coord::consul {

class Store;

// A guard (coord/lock/guards.h) whose prefix begins with this string protects Consul keys only.
inline constexpr std::string_view kGuardPrefix("\0quorate/consul/", 16);
// A key that a session holds is listed as a lock whose name is this prefix followed by the key.
inline constexpr std::string_view kLockPrefix = "consul:";

// Calls `visit` with the lock name of each held key, in order and starting at `from`, until `visit` returns false.
void VisitLocks(const Store& store, std::string_view from, const std::function<bool(std::string name)>& visit);
// If `lock` names a held Consul key, adds the holding session to the lock's holders.
void AddHolder(const Store& store, std::uint64_t now_ns, LockInfo* lock);

}  // namespace quorate::coord::consul
