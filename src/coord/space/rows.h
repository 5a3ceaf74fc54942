// The rows of table kSpace: 's' and a group's id for each space, 'p' for the policy, and in a space 'c' for its
// charter.
//
// For SpaceTable and who proposes to it. Plain functions, any thread. These bytes are on disk.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "coord/space/types.h"

namespace quorate::coord {

inline constexpr std::string_view kPolicyRowKey = "p";
std::string SpaceRowKey(GroupId group);

std::string EncodeRow(const Space& space);
std::string EncodeRow(const PlacementPolicy& policy);
std::string EncodeRow(const DesiredConfig& config);
// Nothing: damaged, of a newer format, or against what types.h says of it.
std::optional<Space> DecodeSpaceRow(std::string_view row);
std::optional<PlacementPolicy> DecodePolicyRow(std::string_view row);
std::optional<DesiredConfig> DecodeDesiredConfigRow(std::string_view row);

}  // namespace quorate::coord
