// The paths of znodes, by ZooKeeper's rules. Plain functions, any thread.
#pragma once

#include <string>
#include <string_view>

namespace quorate::coord {

inline constexpr std::string_view kSystemZnode = "/zookeeper";
inline constexpr std::string_view kConfigZnode = "/zookeeper/config";
inline constexpr std::string_view kQuotaZnode = "/zookeeper/quota";

// Whether a znode may have it.
bool IsValidPath(std::string_view path);
// All that ZooKeeper asks before it looks for the parent.
inline bool HasParentPath(std::string_view path) {
  return path.find('/') != std::string_view::npos && path.find('\0') == std::string_view::npos;
}
// Those that every tree has, and nobody deletes.
inline bool IsBuiltIn(std::string_view path) {
  return path == "/" || path == kSystemZnode || path == kConfigZnode || path == kQuotaZnode;
}

// Both REQUIRE a slash.
inline std::string_view ParentOf(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return path.substr(0, slash == 0 ? 1 : slash);
}
inline std::string_view BaseNameOf(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}
// What the paths of its children have before their last slash.
inline std::string_view ChildPrefixOf(std::string_view path) {
  return path == "/" ? std::string_view() : path;
}
inline std::string ChildOf(std::string_view path, std::string_view name) {
  return std::string(ChildPrefixOf(path)).append("/").append(name);
}

// Guards (coord/lock/guards.h) know prefixes of keys; those that begin so stand for subtrees.
inline constexpr std::string_view kZnodeGuardPrefix("\0quorate/znode", 14);
inline std::string GuardedKeyOf(std::string_view path) {
  return std::string(kZnodeGuardPrefix) + ChildOf(path, "");
}

}  // namespace quorate::coord
