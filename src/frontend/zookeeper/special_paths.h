// The paths to which a sync has an extra meaning, for Quorate's tools. ZooKeeper only repeats them.
#pragma once

#include <string_view>

namespace quorate::frontend::zookeeper {

// The reply to a sync repeats its path. To this path, the server appends the space's id in hexadecimal.
inline constexpr std::string_view kSpaceIdPath = "/zookeeper/quorate-space-id-";
// What follows this prefix becomes the reason of the connection's later writes (coord::Origin::reason).
inline constexpr std::string_view kReasonPath = "/zookeeper/quorate-reason-";

}  // namespace quorate::frontend::zookeeper
