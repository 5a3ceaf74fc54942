// FindDeadlock: waiters that can never be granted, because each waits for a lock that the next one's thread holds.
//
// Called by the leader's chore; what it finds goes through the log (EndDeadlock). Thread rule: that of the locks.
//
// A thread is the tickets with one number `thread`, or else those of one session. It releases nothing while it waits.
// Who waits for a lock that its own thread holds is taken for another thread of the same program. A cycle alone is no
// deadlock, since a semaphore's other holders may make room: so first everybody who can finish is taken away (graph
// reduction, as in Holt's model of reusable resources). It looks at holders, and at queues that they hold up.
#pragma once

#include <vector>

#include "coord/lock/locks.h"

namespace quorate::coord {

// As EndDeadlock::cycle, its youngest waiter first. Empty: there is none.
std::vector<TicketId> FindDeadlock(const Locks& locks);

}  // namespace quorate::coord
