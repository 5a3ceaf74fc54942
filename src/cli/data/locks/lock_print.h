// How `quorate locks ls`, `show` and `graph` print. Thread rule: writes to standard output. Invariant: names and texts
// are other people's, and reach the terminal as plain text on one line.
#pragma once

#include <string>

#include "quorate/locks.pb.h"

namespace quorate::cli {

// A guard's prefix for people: "znode:/a" if it stands for a subtree.
std::string GuardText(const std::string& prefix);

void PrintLocks(const v1::ListLocksResponse& list, bool json);   // a line for each lock
void PrintQueues(const v1::ListLocksResponse& list, bool json);  // a line for each ticket
void PrintIncidents(const v1::ListLocksResponse& list, bool json);
// Who holds and who waits for what, with the tickets of one thread as one actor.
void PrintLockGraph(const v1::ListLocksResponse& list, bool json);
void PrintLockGraphAsDot(const v1::ListLocksResponse& list);

}  // namespace quorate::cli
