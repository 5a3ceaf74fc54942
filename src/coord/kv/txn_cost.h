// Refuses transactions whose cost cannot be linear in their size plus the data.
//
// Nested transactions can hold tens of thousands of ranges, and each range may cover the whole keyspace. The member
// that receives such a request checks it before it reads or proposes it. The check depends on that member's compaction
// state, so apply never repeats it. Thread rule: the machine's thread.
#pragma once

#include <cstddef>

#include "base/result.h"
#include "coord/kv/types.h"

namespace quorate::coord {

class Machine;

// The compares, ranges and deletions of one transaction may visit the keyspace this many times, and kSpareKeyVisits
// keys more.
inline constexpr std::size_t kKeyspacePassesMax = 4;
inline constexpr std::size_t kSpareKeyVisits = 2'000'000;

// Fails with Reason::kTooManyOps if the transaction visits too many keys. Fails with Reason::kReadsTooMuch if it
// writes, and reads more than kReadBytesMax of what ReadBytes leaves out: keys without their values, and its own puts.
Status CheckTxnCost(const Machine& machine, const TxnRequest& txn, std::size_t spare_visits = kSpareKeyVisits);

}  // namespace quorate::coord
