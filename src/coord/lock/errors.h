// What locks say to people: why a call is refused, why a ticket has ended, and names and keys as they stand in that.
//
// For coord/lock/ and its frontends. Stateless, no thread rule. Incidents keep some of these words in their rows, where
// all members must have the same: Quote*, Describe and DescribeCycle change with a feature level only.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/lock/types.h"

namespace quorate::coord {

// In quotes, cut if long, without control characters. Of a key, which need not be text, ASCII alone stays as it is.
std::string QuoteName(std::string_view text);
std::string QuoteKey(std::string_view bytes);
std::string Describe(const Ticket& ticket);
std::string DescribeCycle(const std::vector<const Ticket*>& cycle);  // as in EndDeadlock

Status CheckSize(std::string_view field_name, std::string_view text, std::size_t min, std::size_t max);
Status CheckLockName(std::string_view lock);

namespace errors {

Status LockBusy(const Ticket& holder);
Status WaitTimedOut(const Ticket& waiter);
Status Deadlock(const std::string& cycle);
Status TicketEnded(std::string_view lock, const std::string& reason);
Status TicketUnknown(std::string_view lock);
Status TicketNotOwned(const Ticket& ticket);
Status LockLimit(std::size_t limit, std::string_view resource);
// `given`, `current`: 0 for none.
Status Fenced(const std::string& reason, Revision given, Revision current);

}  // namespace errors
}  // namespace quorate::coord
