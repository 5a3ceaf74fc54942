// Functions that raise the revision of a recovered state above all that another cluster may have used. Revisions are
// also fencing tokens and Consul's indexes, so none may be used twice. The functions read no clock.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "host/offline_machine.h"

namespace quorate::host {

// Returns the amount to add to `revision`, for a state whose last write was at `written_ns` (0 if that is unknown).
//
// A constant would give the same revisions to two clusters that are built from the same state, one after the other.
// The new revision is therefore at least the number of microseconds since 1970, which stays below 2^53 until 2255. A
// recent recovery can leave `revision` ahead of that number, so the time since the last write is added too. This
// assumes that a space uses less than one revision per microsecond, and that the second clock shows a later time.
Revision BumpFromClock(Revision revision, std::int64_t written_ns, std::int64_t now_ns);

// Fills `empty` with the state of `source`, at a revision that is higher by `bump` and counts as compacted. Blocks.
Status CopyWithBump(OfflineMachine& source, Revision bump, OfflineMachine& empty);

}  // namespace quorate::host
