// The commands of spaces: their bodies, rules and execution (coord/command_families.h). The first three change the
// fleet's table in group 1, the last is a space's own. Rows travel as they are stored (coord/space/rows.h).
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

struct PutSpace {  // a Space, in the place of the version before it
  std::string row;
};
struct EraseSpace {
  GroupId group;
  std::uint64_t version = 0;
};
struct PutPolicy {  // a FleetPolicy, in the place of the version before it
  std::string row;
};
struct SetDesiredConfig {  // a Charter; one of an earlier generation changes nothing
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
