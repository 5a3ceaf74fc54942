// Asks the members of an old cluster for their revisions. A recovery or a promotion needs them to notice that one of
// those members has been recovered already, to a higher revision than the clock would give (host/revision_bump.h).
#pragma once

#include <vector>

#include "base/ids.h"
#include "coord/cluster/types.h"

namespace quorate::server {

// Returns the highest revision that a member other than `self` shows in /metrics at its client URLs, or 0 if none does.
// A member that demands a client certificate shows nothing. Blocks for about a second at most. Any thread.
Revision AskForHighestRevision(const std::vector<coord::MemberInfo>& members, ReplicaId self);

}  // namespace quorate::server
