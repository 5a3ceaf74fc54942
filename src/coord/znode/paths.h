// Validates and splits znode paths by ZooKeeper's rules. The functions may be called from any thread.
#pragma once

#include <string>
#include <string_view>

namespace quorate::coord {

inline constexpr std::string_view kSystemZnode = "/zookeeper";
inline constexpr std::string_view kConfigZnode = "/zookeeper/config";
inline constexpr std::string_view kQuotaZnode = "/zookeeper/quota";

// Returns true if a znode may have this path.
bool IsValidPath(std::string_view path);
// This is the only check that ZooKeeper makes on a path before it looks up the parent.
inline bool HasParentPath(std::string_view path) {
  return path.find('/') != std::string_view::npos && path.find('\0') == std::string_view::npos;
}
// Returns true for the znodes that every tree has and that cannot be deleted.
inline bool IsBuiltIn(std::string_view path) {
  return path == "/" || path == kSystemZnode || path == kConfigZnode || path == kQuotaZnode;
}

// ParentOf and BaseNameOf REQUIRE that `path` contains a slash.
inline std::string_view ParentOf(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return path.substr(0, slash == 0 ? 1 : slash);
}
inline std::string_view BaseNameOf(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}
// Returns the text before the last slash in the paths of the children of `path`. For the root this is empty.
inline std::string_view ChildPrefixOf(std::string_view path) {
  return path == "/" ? std::string_view() : path;
}
inline std::string ChildOf(std::string_view path, std::string_view name) {
  return std::string(ChildPrefixOf(path)).append("/").append(name);
}

// Guards (coord/lock/guards.h) cover key prefixes. A guard whose prefix starts with this covers a subtree of znodes.
inline constexpr std::string_view kZnodeGuardPrefix("\0quorate/znode", 14);
inline std::string GuardedKeyOf(std::string_view path) {
  return std::string(kZnodeGuardPrefix) + ChildOf(path, "");
}

}  // namespace quorate::coord
