// CheckTxnCost refuses transactions whose cost is not linear in their size plus the size of the data.
//
// Nested transactions can hold tens of thousands of ranges, and each range may cover the whole keyspace. The replica
// that receives a transaction checks it before reading or proposing it. The result depends on that replica's compaction
// progress, so apply never repeats the check. Call it on the space's strand.
#pragma once

#include <cstddef>

#include "base/result.h"
#include "coord/kv/types.h"

namespace quorate::coord {

class Machine;

// Together, the compares, ranges and deletions of one transaction may visit the whole keyspace this many times, plus
// kSpareKeyVisits keys.
inline constexpr std::size_t kKeyspacePassesMax = 4;
inline constexpr std::size_t kSpareKeyVisits = 2'000'000;

// Fails with Reason::kTooManyOps if the transaction visits too many keys. Unless the transaction is read-only, fails
// with Reason::kReadsTooMuch if the reads that ReadBytes does not count exceed kReadBytesMax. Those are keys-only
// ranges, and reads of the transaction's own puts.
Status CheckTxnCost(const Machine& machine, const TxnRequest& txn, std::size_t spare_visits = kSpareKeyVisits);

}  // namespace quorate::coord
