// The etcd version that Quorate reports to clients, which choose features by it.
#pragma once

#include <string>
#include <string_view>

namespace quorate {

// The default of --etcd-version: the newest 3.5 release that the compatibility tests were run against.
inline constexpr std::string_view kEtcdVersion = "3.5.30";

// Returns "3.5" for "3.5.30". etcd's cluster version and storage version have only these two numbers.
inline std::string MajorAndMinor(std::string_view version) {
  return std::string(version.substr(0, version.rfind('.')));
}

}  // namespace quorate
