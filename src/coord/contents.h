// Contents counts what one space holds in each data model. It is a plain value.
#pragma once

#include <cstdint>
#include <tuple>

#include "coord/command_kind.h"

namespace quorate::coord {

struct Contents {
  std::uint64_t keys = 0;
  std::uint64_t znodes = 0;  // Without the built-in ones, such as / and /zookeeper.
  std::uint64_t consul_keys = 0;
  std::uint64_t consul_services = 0;  // Service instances.
  std::uint64_t locks = 0;            // Grants. A shared lock counts once for each holder.
  // These count towards the quota. The rest of a space's size is the history of etcd's keys.
  std::uint64_t key_bytes = 0;
  std::uint64_t znode_bytes = 0;
  std::uint64_t consul_bytes = 0;
};

// Nodes of different versions exchange this encoding, so it must not change.
template <>
inline constexpr auto kFields<Contents> =
    std::tuple(&Contents::keys, &Contents::znodes, &Contents::consul_keys, &Contents::consul_services, &Contents::locks,
               &Contents::key_bytes, &Contents::znode_bytes, &Contents::consul_bytes);

}  // namespace quorate::coord
