// HandOver: a member that is told to stop lets another lead first, so that the cluster does not wait for an election.
//
// Called by GroupHost::Stop. Thread rule: the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>

#include "env/clock.h"
#include "replica/group.h"

namespace quorate::host {

// Calls `done` once: at once when this member does not lead or is alone, otherwise when another leads or after
// `timeout_ns`. Never from inside.
void HandOver(replica::Group& group, env::Executor& executor, const env::Clock& clock, std::uint64_t timeout_ns,
              std::function<void()> done, bool quiet = false);

}  // namespace quorate::host
