// An ACL condition lets a member authorize a write from its local state, without a read barrier.
//
// Problem: the local state may be behind. A token may have been revoked, or a service may have changed its owner.
//
// Rule: the member appends a kCheckAcls operation that identifies all state that the authorization has read. Apply
// computes the same value, and refuses the whole command if it differs. Once the member has applied the refusal, its
// state is newer than the request, so it authorizes again and proposes without a condition.
//
// The computation is part of apply, so a change to it needs a new feature level. Runs on the space's strand.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "coord/consul/operations.h"

namespace quorate::coord::consul {

inline constexpr std::uint32_t kAclConditionLevel = 12;

// Appends the condition for `operations`. Several such lists may be joined into one command.
void AppendAclCondition(const Store& store, Operations* operations);
// Checks all conditions, and removes them. Fails with Reason::kAclsChanged.
Status TakeAclConditions(const Store& store, Operations* operations);

}  // namespace quorate::coord::consul
