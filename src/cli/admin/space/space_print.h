// Spaces and nodes as people read them. Plain functions.
#pragma once

#include <string>

#include "quorate/spaces.pb.h"

namespace quorate::cli::space {

std::string ReplicaNodeNames(const v1::SpaceInfo& space);  // "n1,n2,n3"
std::string SpaceText(const v1::SpaceInfo& space);
std::string SpacesTable(const v1::ListSpacesResponse& list);
std::string NodesTable(const v1::ListSpacesResponse& list);  // with the policy
std::string MoveText(const v1::SpaceMove& move);

}  // namespace quorate::cli::space
