// Lineage: what a cluster's token says of where the cluster comes from. A restore and a recovery each add to the token,
// and every member that joins is told it, so all know which clusters were given up for theirs.
//
// Used by restore/, membership/ and Node. Thread rule: pure.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quorate::server {

std::string RestoredToken(std::string token, std::string_view digest);
std::string RecoveredToken(std::string token, ClusterId superseded);
std::set<ClusterId> SupersededClusters(std::string_view token);
// Whether it is `origin`, or was made from that.
bool TokenDerivesFrom(std::string_view token, std::string_view origin);

}  // namespace quorate::server
