// ChangeConsul is the only command that changes the Consul state (see coord/command_families.h). Its operations and
// their outcome are encoded separately (operations.h), so that other code need not know their types. etcd
// authentication does not apply to it, because the Consul API checks its own ACL tokens.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>

#include "base/result.h"
#include "coord/cluster/types.h"
#include "coord/command_kind.h"

namespace quorate::coord {

struct Execution;

struct ChangeConsul {
  std::string operations;
  std::uint64_t adds_bytes = 0;  // The size that the quota check counts for this command.
};
struct ConsulChanged {
  std::string outcome;
};

using ConsulKinds = Kinds<Kind<
    ChangeConsul, ConsulChanged,
    KindRules{
        .number = 120, .auth_rule = AuthRule::kInternal, .level = kConsulLevel, .blocked_by_corrupt_alarm = true}>>;

template <>
inline constexpr auto kFields<ChangeConsul> = std::tuple(&ChangeConsul::operations, &ChangeConsul::adds_bytes);

inline std::uint64_t AddsBytes(const ChangeConsul& change) {
  return change.adds_bytes;
}
Result<ConsulChanged> Execute(const ChangeConsul& change, const Execution& execution);

}  // namespace quorate::coord
