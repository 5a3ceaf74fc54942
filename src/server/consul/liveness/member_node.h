// Functions that compute the changes to a member's node when the member dies or returns. member_monitor.h explains the
// rule. They add no operation if the store already has the desired state, or if the node belongs to an agent or was
// registered by a client. They must run on the thread that owns the store.
//
// One call adds a bounded number of bytes, so call it again after the operations have been applied.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "coord/consul/operations.h"
#include "frontend/consul/options.h"

namespace quorate::server::consul {

// Returns the number of sessions that the added operations end.
std::size_t FailMemberNode(const coord::consul::Store& store, const std::string& member,
                           const frontend::consul::Options& options, coord::consul::Operations* operations);
// The same for a member that was removed. With end_sessions_of_dead_members, the node is then deleted, unless an
// instance stays healthy.
std::size_t RetireMemberNode(const coord::consul::Store& store, const std::string& member,
                             const frontend::consul::Options& options, coord::consul::Operations* operations);
// Returns the members whose nodes were registered before the state was restored or recovered.
std::vector<std::string> MembersBeforeRestore(const coord::consul::Store& store);
void RestoreMemberNode(const coord::consul::Store& store, const std::string& member,
                       coord::consul::Operations* operations);

}  // namespace quorate::server::consul
