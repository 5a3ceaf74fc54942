// Lets a tool check which space a ZooKeeper port serves.
#pragma once

#include <string_view>

namespace quorate::frontend::zookeeper {

// The reply to a sync repeats its path. To this path, the server appends the space's id in hexadecimal.
inline constexpr std::string_view kSpaceIdPath = "/zookeeper/quorate-space-id-";

}  // namespace quorate::frontend::zookeeper
