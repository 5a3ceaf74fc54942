// Encodes the ancestry of a cluster in its token. A restore appends "-restored-DIGEST", and a recovery appends
// "-supersedes-CLUSTER_ID". Every joining member receives the token, so all members know which clusters theirs has
// superseded. The functions are pure.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quorate::server {

std::string RestoredToken(std::string token, std::string_view digest);
std::string RecoveredToken(std::string token, ClusterId superseded);
// Returns the ids of all clusters that were superseded by the recoveries recorded in `token`.
std::set<ClusterId> SupersededClusters(std::string_view token);
// Returns true if `token` equals `origin`, or was derived from it by restores and recoveries.
bool TokenDerivesFrom(std::string_view token, std::string_view origin);

}  // namespace quorate::server
