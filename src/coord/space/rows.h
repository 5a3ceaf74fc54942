// Encodes and decodes the rows of Table::kSpace. The system group has one row per space, keyed by 's' and the group id,
// and the placement policy under 'p'. Each space has its own DesiredConfig under 'c'.
//
// These bytes are stored on disk. The functions may be called from any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "coord/space/types.h"

namespace quorate::coord {

inline constexpr std::string_view kPolicyRowKey = "p";
std::string SpaceRowKey(GroupId group);
// The first byte of the row of a space that has SpaceOverrides. Other spaces keep the format that older builds read.
inline constexpr char kOverridesRowVersion = 2;
// The same for a row of any of the three kinds that has node roles, read replicas or leader zones.
inline constexpr char kSitesRowVersion = 3;
inline constexpr char kRateLimitsRowVersion = 4;  // The same for a policy that has rate limits.
inline constexpr char kAccessRowVersion = 5;      // The same for a closed space, and for a policy that has listed keys.
std::uint32_t FeatureLevelOfRow(std::string_view row);  // Returns the lowest level that admits the row's format.

std::string EncodeRow(const Space& space);
std::string EncodeRow(const PlacementPolicy& policy);
std::string EncodeRow(const DesiredConfig& config);
// These return nullopt if the row is damaged, has a newer format, or has field values that types.h does not allow.
std::optional<Space> DecodeSpaceRow(std::string_view row);
std::optional<PlacementPolicy> DecodePolicyRow(std::string_view row);
std::optional<DesiredConfig> DecodeDesiredConfigRow(std::string_view row);

}  // namespace quorate::coord
