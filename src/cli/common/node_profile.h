// `quorate init` and `quorate join` leave a profile on each node. The commands on that machine use it if nothing else
// names a cluster. The function blocks. Any thread.
#pragma once

#include <string>

namespace quorate::cli {

inline constexpr char kPackagedNodeDirectory[] = "/var/lib/quorate";
inline constexpr char kUnpackagedNodeDirectory[] = "quorate.node";  // In the current directory.
inline constexpr char kNodeProfileName[] = "node.profile";

// Returns the absolute path of the profile, or an empty string if this user has none.
std::string FindNodeProfile();

}  // namespace quorate::cli
