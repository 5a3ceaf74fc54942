// Functions that raise the revision of a recovered state above all that another cluster may have used. Revisions are
// also fencing tokens and Consul's indexes, so none may be used twice. The functions read no clock.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "host/offline_machine.h"

namespace quorate::host {

// The lowest revision of 15 digits. Lua's cjson keeps 14, so clients such as lua-resty-etcd cannot send it back.
inline constexpr Revision kLongRevisionMin = 100'000'000'000'000;
// The highest revision that a clock can give. JavaScript's integers are exact up to 2^53, which is slightly more.
inline constexpr Revision kLongRevisionMax = 9'000'000'000'000'000;

// Returns the amount to add to `revision`, for a state whose last write was at `written_ns` (0 if that is unknown).
//
// A constant would give the same revisions to two clusters that are built from the same state, one after the other.
// The new revision is therefore at least RevisionFromClock(now_ns). A recent recovery can leave `revision` ahead of
// that number, so the time since the last write is added too. This assumes that a space uses fewer than 100,000
// revisions per second on average, and that the second clock shows a later time.
//
// Version 0.8.0 counted the microseconds since 1970 instead, and a token must never fall. So if `revision` is at least
// kLongRevisionMin, that rule stays in force. It allows a million revisions per second, until 2255.
//
// Either rule adds at least the equivalent of 1,000 seconds, whatever the clock shows.
Revision BumpFromClock(Revision revision, std::int64_t written_ns, std::int64_t now_ns);

// Returns the number of 10 microsecond steps since the start of 2026. The number is 0 before then, and stops in May
// 2057, which leaves 10^12 revisions below kLongRevisionMin.
Revision RevisionFromClock(std::int64_t now_ns);
// Returns an error if BumpFromClock could repeat revisions with these arguments, because the clock is behind the last
// write, or outside those years.
Status CheckClockForBump(Revision revision, std::int64_t written_ns, std::int64_t now_ns);
// Returns the number of microseconds since 1970.
Revision LongRevisionFromClock(std::int64_t now_ns);

// Fills `empty` with the state of `source`, at a revision that is higher by `bump` and counts as compacted. Blocks.
Status CopyWithBump(OfflineMachine& source, Revision bump, OfflineMachine& empty);

}  // namespace quorate::host
