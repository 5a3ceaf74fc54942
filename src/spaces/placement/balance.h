// Balance: which copies, and then which leaders, to move so that the nodes carry alike. A space weighs what it is of
// the fleet's number of spaces, of its load, and as a copy also of its size.
//
// For who answers an operator. A plain function, no thread rule.
// Invariant: each move brings two nodes closer to each other, so a fleet whose load stays comes to rest.
#pragma once

#include <map>
#include <vector>

#include "spaces/placement/placement.h"
#include "spaces/replicas/replica_report.h"

namespace quorate::spaces {

struct PlannedMove {
  GroupId group;
  ReplicaId from, to;        // nodes
  bool leader_only = false;  // no copy moves
};

std::vector<PlannedMove> PlanBalance(const std::map<GroupId, coord::Space>& spaces, const Nodes& nodes,
                                     const Reports& reports);

}  // namespace quorate::spaces
