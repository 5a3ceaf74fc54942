// PlanBalance is a pure function that plans replica moves, and then leadership transfers, to even out the load of the
// nodes. The weight of a leader is its space's share of the number of spaces plus its share of the cluster's load. The
// weight of a replica also includes the space's share of the data size.
//
// Each move reduces the difference between two nodes, so repeated balancing converges under a constant load.
#pragma once

#include <map>
#include <vector>

#include "spaces/placement/placement.h"
#include "spaces/replicas/replica_report.h"

namespace quorate::spaces {

struct PlannedMove {
  GroupId group;
  NodeId from, to;
  bool leader_only = false;  // Only the leadership is transferred.
};

std::vector<PlannedMove> PlanBalance(const std::map<GroupId, coord::Space>& spaces, const Nodes& nodes,
                                     const Reports& reports);

}  // namespace quorate::spaces
