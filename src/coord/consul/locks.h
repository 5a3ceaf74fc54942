// Where Consul's keys meet Quorate's own locks: guards over them, and held keys in the list of locks.
//
// For coord/lock and the command line. Thread rule: the store's.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "coord/lock/types.h"

namespace quorate::coord::consul {

class Store;

// Guards (coord/lock/guards.h) whose prefixes begin so are about Consul's keys, and about no others.
inline constexpr std::string_view kGuardPrefix("\0quorate/consul/", 16);
// A held key is listed as a lock of this name and the key.
inline constexpr std::string_view kLockPrefix = "consul:";

// Such names from `from` on, as long as `visit` says true.
void VisitLocks(const Store& store, std::string_view from, const std::function<bool(std::string name)>& visit);
// Adds the session that holds it, if it is such a lock.
void AddHolder(const Store& store, std::uint64_t now_ns, LockInfo* lock);

}  // namespace quorate::coord::consul
