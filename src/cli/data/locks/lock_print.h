// Prints the results of `quorate locks ls`, `show` and `graph` to standard output. Lock names, owners and reasons come
// from other clients, so control characters in them are escaped. Not thread-safe.
#pragma once

#include <string>

#include "quorate/locks.pb.h"

namespace quorate::cli {

// Formats a guarded prefix for display, for example as "znode:/a" if it stands for a znode subtree.
std::string GuardText(const std::string& prefix);

// Returns false while placeholders hold the lock after a restore. It is then shown as a plain lock, with its waiters.
bool IsPartitioned(const v1::Lock& lock);

void PrintLocks(const v1::ListLocksResponse& list, bool json);   // One line per lock, and one per worker.
void PrintQueues(const v1::ListLocksResponse& list, bool json);  // One line per ticket.
void PrintIncidents(const v1::ListLocksResponse& list, bool json);
// Prints the locks that each actor holds and waits for. An actor is a client thread, or a session if the ticket names
// no thread.
void PrintLockGraph(const v1::ListLocksResponse& list, bool json);
void PrintLockGraphAsDot(const v1::ListLocksResponse& list);

}  // namespace quorate::cli
