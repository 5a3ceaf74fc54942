// Builds the error messages of locks, and formats the names, keys and tickets in them. The functions may be called from
// any thread.
//
// Incident rows store some of this text and must be equal on all replicas. The output of QuoteName, QuoteKey, Describe
// and DescribeCycle may therefore change only with a new feature level.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/lock/types.h"

namespace quorate::coord {

// These quote the text, truncate it if it is long, and escape control characters. A key need not be text, so QuoteKey
// also escapes non-ASCII bytes.
std::string QuoteName(std::string_view text);
std::string QuoteKey(std::string_view bytes);
std::string Describe(const Ticket& ticket);
std::string DescribeCycle(const std::vector<const Ticket*>& cycle);  // `cycle` is ordered as in ResolveDeadlock.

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
Status TooManyPartitions(std::size_t limit);
Status PartitionedAndOtherMode(std::string_view lock, bool is_partitioned);
Status OtherPlaces(const Ticket& refused, std::uint32_t places_in_use);
// `given` and `current` are tokens, or 0 if there is none.
Status Fenced(const std::string& reason, Revision given, Revision current);

}  // namespace errors
}  // namespace quorate::coord
