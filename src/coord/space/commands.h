// Declares the bodies, rules and execution of the commands for spaces (coord/command_families.h). PutSpace, EraseSpace
// and PutPolicy change the space table in the system group. SetDesiredConfig goes to the log of the space itself. The
// commands carry rows in their stored encoding (coord/space/rows.h).
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <variant>

#include "base/ids.h"
#include "base/result.h"
#include "coord/cluster/types.h"
#include "coord/command_kind.h"

namespace quorate::coord {

struct Execution;

struct PutSpace {  // Stores a Space. Its version must be the stored version plus one.
  std::string row;
};
struct EraseSpace {
  GroupId group;
  std::uint64_t version = 0;
};
struct PutPolicy {  // Stores a PlacementPolicy. Its version must be the stored version plus one.
  std::string row;
};
struct SetDesiredConfig {  // Stores a DesiredConfig. Does nothing unless its generation is higher than the stored one.
  std::string row;
};

template <class Body, std::uint8_t kNumber, AuthRule kAuthRule = AuthRule::kAdmin>
using SpaceKind =
    Kind<Body, std::monostate, KindRules{.number = kNumber, .auth_rule = kAuthRule, .level = kSpacesLevel}>;
using SpaceKinds = Kinds<SpaceKind<PutSpace, 60>, SpaceKind<EraseSpace, 61>, SpaceKind<PutPolicy, 62>,
                         SpaceKind<SetDesiredConfig, 63, AuthRule::kInternal>>;

template <>
inline constexpr auto kFields<PutSpace> = std::tuple(&PutSpace::row);
template <>
inline constexpr auto kFields<EraseSpace> = std::tuple(&EraseSpace::group, &EraseSpace::version);
template <>
inline constexpr auto kFields<PutPolicy> = std::tuple(&PutPolicy::row);
template <>
inline constexpr auto kFields<SetDesiredConfig> = std::tuple(&SetDesiredConfig::row);

Result<std::monostate> Execute(const PutSpace& put, const Execution& run);
Result<std::monostate> Execute(const EraseSpace& erase, const Execution& run);
Result<std::monostate> Execute(const PutPolicy& put, const Execution& run);
Result<std::monostate> Execute(const SetDesiredConfig& command, const Execution& run);

}  // namespace quorate::coord
