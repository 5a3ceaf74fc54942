// Reading ranges and evaluating compares: the parts of the kv model that change nothing.
//
// Used by the kv executor (within transactions) and by Machine's reads. Stateless; thread rule: Keyspace's. With a
// ReadSet that has something missing afterwards, what they gave means nothing (store/keyspace.h).
#pragma once

#include "base/result.h"
#include "coord/kv/types.h"
#include "store/keyspace.h"

namespace quorate::coord {

class Fencing;

// The readable revisions at one moment.
struct ReadableRevisions {
  Revision compacted = 0;
  Revision newest = 0;

  static ReadableRevisions Of(const store::Keyspace& keys) { return {keys.compact_revision(), keys.revision()}; }
};

// Whether `revision` can be read: etcd's errors for a future and for a compacted one. 0 is the newest.
Status CheckRevision(const ReadableRevisions& readable, Revision revision);
inline Status CheckRevision(const store::Keyspace& keys, Revision revision) {
  return CheckRevision(ReadableRevisions::Of(keys), revision);
}

bool HasRevisionBounds(const RangeRequest& request);

// Returns the options of the request, apart from its revision bounds.
store::RangeOptions RangeOptionsOf(const RangeRequest& request);

// Reads at `latest` if the request names no revision. Zero is the newest one, an open transaction's writes included.
// Only the count is valid once `budget` is exceeded. REQUIRES a readable revision.
RangeResponse ExecuteRange(const store::Keyspace& keys, const RangeRequest& request, store::ReadSet* reads,
                           store::ReadBudget* budget = nullptr, Revision latest = 0);
// The same with other options than RangeOptionsOf(request).
RangeResponse ExecuteRange(const store::Keyspace& keys, const RangeRequest& request, store::RangeOptions options,
                           store::ReadSet* reads);
// Applies the bounds, the order and the limit to keys that are not in a keyspace.
RangeResponse ShapeRange(const RangeRequest& request, store::RangeResult range);

// How many keys of the range ExecuteRange considers at most; 0 = all.
std::int64_t LimitOfReading(const RangeRequest& request);

// Whether every compare holds. A missing key has version, revisions and lease 0; its value equals nothing.
bool ComparesHold(const store::Keyspace& keys, const Fencing& fencing, const std::vector<Compare>& compares,
                  store::ReadSet* reads);

// A transaction of plain ranges, on local state, outside the log. It reads the state of the moment of its construction,
// also if Execute runs later, under a store::LongRead that has pinned oldest_revision().
class ReadOnlyTxn {
 public:
  // The arguments must outlive the object.
  ReadOnlyTxn(const store::Keyspace& keys, const Fencing& fencing, const TxnRequest& request);

  Revision oldest_revision() const;
  Result<TxnResponse> Execute(store::ReadSet* reads, store::ReadBudget* budget) const;

 private:
  const store::Keyspace& keys_;
  const TxnRequest& request_;
  const ReadableRevisions readable_;
  std::vector<const Compare*> key_compares_;
  bool fence_compares_hold_ = true;  // Locks have no history, so these compares are evaluated at once.
};

}  // namespace quorate::coord
