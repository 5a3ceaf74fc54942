// Defines a check operation with which a multi requires that a znode has not been deleted and recreated. ZooKeeper
// compares only versions, and those restart at zero in the new znode.
//
// A check of PATH/quorate-czxid-N succeeds if PATH exists and its czxid is N, and fails with kBadVersion otherwise.
// Like `exists`, it needs no permission. ZooKeeper, and Quorate below kCzxidCheckLevel, look for a znode of that name
// and fail with kNoNode. That tells a client to do without the check. The functions may be called on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "coord/znode/paths.h"

namespace quorate::coord {

inline constexpr std::uint32_t kCzxidCheckLevel = 13;
inline constexpr std::string_view kCzxidCheckPrefix = "quorate-czxid-";

inline std::string CzxidCheckPath(std::string_view path, Revision czxid) {
  return ChildOf(path, std::string(kCzxidCheckPrefix) + std::to_string(czxid));
}
inline bool IsCzxidCheckPath(std::string_view path) {
  return BaseNameOf(path).starts_with(kCzxidCheckPrefix);
}

}  // namespace quorate::coord
