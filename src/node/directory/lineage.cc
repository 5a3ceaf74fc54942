#include "node/directory/lineage.h"

#include <charconv>

namespace quorate::server {
namespace {

constexpr std::string_view kRestored = "-restored-";
constexpr std::string_view kSupersedes = "-supersedes-";

}  // namespace

std::string RestoredToken(std::string token, std::string_view digest) {
  return token.append(kRestored).append(digest);
}

std::string RecoveredToken(std::string token, ClusterId superseded) {
  return token.append(kSupersedes).append(std::to_string(superseded.value));
}

std::set<ClusterId> SupersededClusters(std::string_view token) {
  std::set<ClusterId> clusters;
  for (std::size_t at = token.find(kSupersedes); at != std::string_view::npos; at = token.find(kSupersedes, at)) {
    at += kSupersedes.size();
    ClusterId id;
    if (std::from_chars(token.data() + at, token.data() + token.size(), id.value).ec == std::errc())
      clusters.insert(id);
  }
  return clusters;
}

bool TokenDerivesFrom(std::string_view token, std::string_view origin) {
  if (!token.starts_with(origin)) return false;
  token.remove_prefix(origin.size());
  return token.empty() || token.starts_with(kRestored) || token.starts_with(kSupersedes);
}

}  // namespace quorate::server
