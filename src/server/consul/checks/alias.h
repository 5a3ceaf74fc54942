// Alias checks: as healthy as another node, or a service on it. Called by CheckRunner. Thread rule: the store's.
#pragma once

#include "coord/consul/store.h"
#include "server/consul/checks/probe.h"

namespace quorate::server::consul {

inline bool IsAlias(const coord::consul::Definition& definition) {
  return !definition.alias_node.empty() || !definition.alias_service.empty();
}

// `discreet`: who reads the alias may have no right to the words of what it follows.
Verdict JudgeAlias(const coord::consul::Store& store, const coord::consul::Check& alias, bool discreet);

}  // namespace quorate::server::consul
