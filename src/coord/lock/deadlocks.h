// FindDeadlock finds waiters that can never be granted, because each waits for a lock that the next waiter's thread
// holds. The leader runs it periodically on the space's strand, and proposes the result as a ResolveDeadlock command.
//
// A "thread" here is a client thread: all tickets with the same nonzero Ticket::thread, or otherwise the tickets of one
// session. A thread is assumed to release nothing while it waits. If a ticket waits for a lock that its own thread
// holds, the ticket is assumed to come from another thread of the same program, and is ignored.
//
// A cycle alone is not a deadlock, because another holder of a semaphore may release its place. The search therefore
// first removes every thread that can finish (graph reduction, as in Holt's model of reusable resources). It visits
// only the holders, and the queues that they block.
#pragma once

#include <vector>

#include "coord/lock/locks.h"

namespace quorate::coord {

// Returns a cycle in the format of ResolveDeadlock::cycle, starting with its youngest waiter. Returns an empty vector
// if there is no deadlock.
std::vector<TicketId> FindDeadlock(const Locks& locks);

}  // namespace quorate::coord
