// These functions identify the build. The version number is set in the root CMakeLists.txt, and each build looks up the
// commit.
//
// The definitions are generated from version.cc.in into the library quorate_version, so a new commit recompiles only
// one file.
#pragma once

#include <string>
#include <string_view>

namespace quorate {

std::string_view Version();  // For example, "0.2.0".
// Returns the first twelve digits of the commit hash, with a "+" if the working tree was modified. Empty if the commit
// is unknown.
std::string_view Commit();

// Returns, for example, "0.2.0 (commit 0123456789ab)".
inline std::string VersionAndCommit() {
  const std::string version(Version());
  return Commit().empty() ? version : version + " (commit " + std::string(Commit()) + ")";
}

}  // namespace quorate
