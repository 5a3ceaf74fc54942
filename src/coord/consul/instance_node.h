// An instance node is a node of the catalog that exists only to hold one service instance. The routes below
// /v1/quorate/instance create such nodes. From kInstanceNodeLevel on, an instance node is deleted with its last
// service, whichever operation or timer deletes that service.
//
// The functions may be called on any thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "coord/consul/records.h"

namespace quorate::coord::consul {

inline constexpr std::uint32_t kInstanceNodeLevel = 13;
// The key in a node's meta that marks an instance node. Its value is SERVICE/ID.
inline constexpr char kInstanceMetaKey[] = "quorate-instance";

inline bool IsInstanceNode(const Node& node) {
  return std::ranges::contains(node.meta, kInstanceMetaKey, &Pair::name);
}

}  // namespace quorate::coord::consul
