#include "coord/kv/range.h"

#include <algorithm>
#include <compare>
#include <limits>
#include <utility>

#include "base/bug.h"
#include "coord/errors.h"
#include "coord/lock/fencing.h"

namespace quorate::coord {
namespace {

using store::KeyValue;
using Order = RangeRequest::SortOrder;
using Target = RangeRequest::SortTarget;

static_assert(static_cast<int>(Target::kValue) == static_cast<int>(store::SortBy::kValue));

bool WithinBounds(const RangeRequest& request, const KeyValue& kv) {
  return (request.max_mod == 0 || kv.mod_revision <= request.max_mod) &&
         (request.min_mod == 0 || kv.mod_revision >= request.min_mod) &&
         (request.max_create == 0 || kv.create_revision <= request.max_create) &&
         (request.min_create == 0 || kv.create_revision >= request.min_create);
}

std::strong_ordering CompareBy(Target target, const KeyValue& a, const KeyValue& b) {
  switch (target) {
    case Target::kKey:
      return a.key <=> b.key;
    case Target::kVersion:
      return a.version <=> b.version;
    case Target::kCreate:
      return a.create_revision <=> b.create_revision;
    case Target::kMod:
      return a.mod_revision <=> b.mod_revision;
    case Target::kValue:
      return a.value <=> b.value;
  }
  return std::strong_ordering::equal;
}

// Equal ones stay in key order, in both directions.
void Sort(Target target, Order order, std::vector<KeyValue>* kvs) {
  std::stable_sort(kvs->begin(), kvs->end(), [&](const KeyValue& a, const KeyValue& b) {
    const std::strong_ordering ordering = CompareBy(target, a, b);
    return order == Order::kDescend ? ordering > 0 : ordering < 0;
  });
}

std::strong_ordering CompareTarget(const Compare& compare, const KeyValue& kv) {
  switch (compare.target) {
    case Compare::Target::kVersion:
      return kv.version <=> compare.number;
    case Compare::Target::kCreate:
      return kv.create_revision <=> compare.number;
    case Compare::Target::kMod:
      return kv.mod_revision <=> compare.number;
    case Compare::Target::kLease:
      return kv.lease <=> compare.number;
    case Compare::Target::kValue:
      return kv.value.view() <=> std::string_view(compare.value);
  }
  return std::strong_ordering::equal;  // as etcd answers a target that it does not know
}

bool Holds(const Compare& compare, const KeyValue& kv) {
  const std::strong_ordering ordering = CompareTarget(compare, kv);
  switch (compare.result) {
    case Compare::Result::kEqual:
      return ordering == 0;
    case Compare::Result::kNotEqual:
      return ordering != 0;
    case Compare::Result::kGreater:
      return ordering > 0;
    case Compare::Result::kLess:
      return ordering < 0;
  }
  return true;  // as etcd answers an operator that it does not know
}

bool MissingHolds(const Compare& compare) {
  return compare.target != Compare::Target::kValue && Holds(compare, KeyValue{});
}

// Reads at `at`, or at the newest revision if that is zero.
bool Holds(const store::Keyspace& keys, const Compare& compare, Revision at, store::ReadSet* reads,
           store::ReadBudget* budget) {
  if (QUORATE_BUG(coord_compare_at_previous_revision) && keys.revision() > keys.compact_revision() + 1) {
    at = keys.revision() - 1;
  }
  const bool reads_value = compare.target == Compare::Target::kValue;
  if (compare.end.empty() && at == 0) {
    const std::optional<KeyValue> kv = reads_value ? keys.Get(compare.key, 0, reads) : keys.GetMeta(compare.key);
    return kv ? Holds(compare, *kv) : MissingHolds(compare);
  }

  // The compare holds unless the range has a key that violates it.
  const store::KeyFilter violates{reads_value ? store::RecordPart::kValue : store::RecordPart::kMetadata,
                                  [&compare](const KeyValue& kv) { return !Holds(compare, kv); }};
  const store::RangeResult range =
      keys.Range(compare.key, compare.end,
                 {.revision = at, .limit = 1, .keys_only = true, .budget = budget, .filter = &violates}, reads);
  return range.count == 0 ? MissingHolds(compare) : range.kvs.empty();
}

bool FenceCompareHolds(const Fencing& fencing, std::string_view lock, const Compare& compare) {
  const std::optional<KeyValue> held = fencing.VirtualKey(lock, compare);
  return held ? Holds(compare, *held) : MissingHolds(compare);
}

}  // namespace

Status CheckRevision(const ReadableRevisions& readable, Revision revision) {
  if (revision == 0) return {};
  if (revision > readable.newest) return errors::FutureRevision();
  // etcd's store that was never compacted says it was at -1, so that -1 is not refused.
  if (revision < (readable.compacted > 0 ? readable.compacted : -1)) return errors::Compacted();
  return {};
}

bool HasRevisionBounds(const RangeRequest& request) {
  return request.min_mod != 0 || request.max_mod != 0 || request.min_create != 0 || request.max_create != 0;
}

// One more tells whether there are more. Without an order the limit counts in key order, whatever the target: etcd cuts
// there, and then sorts what is left.
std::int64_t LimitOfReading(const RangeRequest& request) {
  const bool limited = request.limit > 0 && request.limit < std::numeric_limits<std::int64_t>::max();
  const bool in_key_order = request.order == Order::kAscend && request.target == Target::kKey;
  const bool cut_first = request.order == Order::kNone || in_key_order || QUORATE_BUG(coord_limit_before_order);
  return limited && cut_first && !HasRevisionBounds(request) ? request.limit + 1 : 0;
}

store::RangeOptions RangeOptionsOf(const RangeRequest& request) {
  return {.revision = std::max<Revision>(request.revision, 0),
          .limit = std::max<std::int64_t>(request.limit, 0),
          .keys_only = request.keys_only,
          .count_only = request.count_only,
          .sizes_only = request.sizes_only,
          .sort_by = static_cast<store::SortBy>(request.target),
          .descending = request.order == Order::kDescend,
          .scan_limit = LimitOfReading(request)};
}

RangeResponse ExecuteRange(const store::Keyspace& keys, const RangeRequest& request, store::ReadSet* reads,
                           store::ReadBudget* budget, Revision latest) {
  store::RangeOptions options = RangeOptionsOf(request);
  if (options.revision == 0) options.revision = latest;
  options.budget = budget;
  return ExecuteRange(keys, request, options, reads);
}

RangeResponse ExecuteRange(const store::Keyspace& keys, const RangeRequest& request, store::RangeOptions options,
                           store::ReadSet* reads) {
  store::KeyFilter bounds;
  if (HasRevisionBounds(request)) {
    if (request.min_create != 0 || request.max_create != 0) bounds.reads = store::RecordPart::kMetadata;
    bounds.accepts = [&request](const KeyValue& kv) { return WithinBounds(request, kv); };
    options.filter = &bounds;
  }

  store::RangeResult range = keys.Range(request.key, request.end, options, reads);
  return {std::move(range.kvs), range.more, range.count};
}

RangeResponse ShapeRange(const RangeRequest& request, store::RangeResult range) {
  const Order order = request.order == Order::kNone && request.target != Target::kKey ? Order::kAscend : request.order;
  const bool sorted = order != Order::kNone && !(request.target == Target::kKey && order == Order::kAscend);
  const bool bounded = HasRevisionBounds(request);
  const bool limited = request.limit > 0 && request.limit < std::numeric_limits<std::int64_t>::max();

  RangeResponse response;
  response.count = range.count;
  response.kvs = std::move(range.kvs);
  if (bounded) std::erase_if(response.kvs, [&](const KeyValue& kv) { return !WithinBounds(request, kv); });
  if (sorted) Sort(request.target, order, &response.kvs);
  if (limited && response.kvs.size() > static_cast<std::size_t>(request.limit)) {
    response.kvs.resize(static_cast<std::size_t>(request.limit));
    response.more = true;
  }
  if (request.keys_only && request.target == Target::kValue) {
    for (KeyValue& kv : response.kvs) kv.value = Bytes();
  }
  return response;
}

bool ComparesHold(const store::Keyspace& keys, const Fencing& fencing, const std::vector<Compare>& compares,
                  store::ReadSet* reads) {
  return std::all_of(compares.begin(), compares.end(), [&](const Compare& compare) {
    const std::optional<std::string_view> lock = fencing.LockNameOf(compare.key, compare.end);
    return lock ? FenceCompareHolds(fencing, *lock, compare) : Holds(keys, compare, 0, reads, nullptr);
  });
}

ReadOnlyTxn::ReadOnlyTxn(const store::Keyspace& keys, const Fencing& fencing, const TxnRequest& request)
    : keys_(keys), request_(request), readable_(ReadableRevisions::Of(keys)) {
  for (const Compare& compare : request.compares) {
    if (const std::optional<std::string_view> lock = fencing.LockNameOf(compare.key, compare.end)) {
      fence_compares_hold_ = fence_compares_hold_ && FenceCompareHolds(fencing, *lock, compare);
    } else {
      key_compares_.push_back(&compare);
    }
  }
}

Revision ReadOnlyTxn::oldest_revision() const {
  Revision oldest = readable_.newest;
  for (const auto* branch : {&request_.success, &request_.failure}) {
    for (const RequestOp& op : *branch) {
      const Revision revision = std::get<RangeRequest>(op).revision;
      if (revision > 0 && CheckRevision(readable_, revision).ok()) oldest = std::min(oldest, revision);
    }
  }
  return oldest;
}

Result<TxnResponse> ReadOnlyTxn::Execute(store::ReadSet* reads, store::ReadBudget* budget) const {
  const Revision latest = reads != nullptr && reads->long_read != nullptr ? readable_.newest : 0;
  const auto holds = [&](const Compare* compare) { return Holds(keys_, *compare, latest, reads, budget); };
  TxnResponse response;
  response.succeeded = fence_compares_hold_ && std::ranges::all_of(key_compares_, holds);

  const std::vector<RequestOp>& ops = response.succeeded ? request_.success : request_.failure;
  for (const RequestOp& op : ops) RETURN_IF_ERROR(CheckRevision(readable_, std::get<RangeRequest>(op).revision));
  response.responses.reserve(ops.size());
  for (const RequestOp& op : ops) {
    response.responses.emplace_back(ExecuteRange(keys_, std::get<RangeRequest>(op), reads, budget, latest));
  }
  return response;
}

}  // namespace quorate::coord
