// Formats spaces, nodes and moves as text for `quorate space`. The functions may run on any thread.
#pragma once

#include <string>

#include "quorate/spaces.pb.h"

namespace quorate::cli::space {

std::string ReplicaNodeNames(const v1::SpaceInfo& space);  // For example "n1,n2,n3 +2 read".
std::string SpaceText(const v1::SpaceInfo& space);
std::string SpacesTable(const v1::ListSpacesResponse& list);
std::string NodesTable(const v1::ListSpacesResponse& list);  // Ends with the replica repair policy.
std::string MoveText(const v1::SpaceMove& move);

}  // namespace quorate::cli::space
