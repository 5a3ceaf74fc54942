#include "coord/kv/commands.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bug.h"
#include "base/quantities.h"
#include "coord/errors.h"
#include "coord/execution.h"
#include "coord/lock/errors.h"
#include "coord/plan.h"

namespace quorate::coord {
namespace {

// etcd's estimate of what its storage adds to a record.
constexpr std::uint64_t kRecordOverheadBytes = 256;
constexpr std::uint64_t kIntegerBytesMax = 20;

std::uint64_t AddsBytes(const std::vector<RequestOp>& ops) {
  std::uint64_t bytes = 0;
  for (const RequestOp& op : ops) {
    if (const auto* put = std::get_if<PutRequest>(&op)) bytes += coord::AddsBytes(*put);
    const auto* nested = std::get_if<std::shared_ptr<const TxnRequest>>(&op);
    if (nested != nullptr && *nested != nullptr) bytes += coord::AddsBytes(**nested);
  }
  return bytes;
}

void AddKeyAccesses(const RangeRequest& range, KeyAccesses* accesses) {
  accesses->Reads(range.key, range.end);
}
void AddKeyAccesses(const std::shared_ptr<const TxnRequest>& nested, KeyAccesses* accesses) {
  if (nested != nullptr) coord::AddKeyAccesses(*nested, accesses);
}

template <class Request>
auto ExecuteOnKeys(const Request& request, const Execution& run) {
  auto response = run.state.kv.Execute(request, run);
  if (response.ok() || (QUORATE_BUG(coord_txn_partial_apply) && run.state.timeline->has_writes())) run.CommitKeys();
  return response;
}

// Allows whitespace around the number, because `echo 5 | quorate put KEY` stores a newline.
std::optional<std::int64_t> ParseCounter(std::string_view value) {
  constexpr std::string_view kWhitespace = " \t\r\n";
  const std::size_t first = value.find_first_not_of(kWhitespace);
  if (first == std::string_view::npos) return std::nullopt;
  return ParseInteger<std::int64_t>(value.substr(first, value.find_last_not_of(kWhitespace) + 1 - first));
}

}  // namespace

// ---- Plans

// As in etcd, attaching a key to a lease requires write permission for all keys of that lease.
void AddKeyAccesses(const PutRequest& put, KeyAccesses* accesses) {
  accesses->Writes(put.key, {});
  if (put.lease != 0) accesses->KeepsSessionKeys(put.lease);
  if (put.prev_kv) accesses->Reads(put.key, {});
}
void AddKeyAccesses(const DeleteRangeRequest& erase, KeyAccesses* accesses) {
  accesses->Writes(erase.key, erase.end);
  if (erase.prev_kv) accesses->Reads(erase.key, erase.end);
}
void AddKeyAccesses(const TxnRequest& txn, KeyAccesses* accesses) {
  for (const Compare& compare : txn.compares) accesses->Compares(compare.key, compare.end);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *branch)
      std::visit([accesses](const auto& request) { AddKeyAccesses(request, accesses); }, op);
  }
}
void AddKeyAccesses(const IncrementRequest& increment, KeyAccesses* accesses) {
  accesses->Writes(increment.key, {});
  accesses->Reads(increment.key, {});
}

bool MayReadValues(const PutRequest& put) {
  return put.prev_kv || put.ignore_value;
}
bool MayReadValues(const DeleteRangeRequest& erase) {
  return erase.prev_kv;
}
bool MayReadValues(const TxnRequest&) {
  return true;
}
bool MayReadValues(const IncrementRequest&) {
  return true;
}

bool MayBeLong(const DeleteRangeRequest& erase) {
  return !erase.end.empty();
}

// A nested transaction may have tens of thousands of operations.
bool MayBeLong(const TxnRequest& txn) {
  const auto has_end = [](const auto& request) { return !request.end.empty(); };
  const auto may_be_long = [has_end](const RequestOp& op) {
    if (const auto* range = std::get_if<RangeRequest>(&op)) return has_end(*range);
    if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) return has_end(*erase);
    return !std::holds_alternative<PutRequest>(op);
  };
  return std::ranges::any_of(txn.compares, has_end) || std::ranges::any_of(txn.success, may_be_long) ||
         std::ranges::any_of(txn.failure, may_be_long);
}

std::uint64_t AddsBytes(const PutRequest& put) {
  return kRecordOverheadBytes + put.key.size() + put.value.size();
}
std::uint64_t AddsBytes(const TxnRequest& txn) {
  return std::max(AddsBytes(txn.success), AddsBytes(txn.failure));
}
std::uint64_t AddsBytes(const IncrementRequest& increment) {
  return kRecordOverheadBytes + increment.key.size() + kIntegerBytesMax;
}

void Need(const PutRequest& put, const State& state, store::ReadSet* reads) {
  state.kv.Need(put, reads);
}
void Need(const DeleteRangeRequest& erase, const State& state, store::ReadSet* reads) {
  reads->retain_cache_hits = MayBeLong(erase);
  state.kv.Need(erase, reads);
}
void Need(const TxnRequest& txn, const State& state, store::ReadSet* reads) {
  reads->retain_cache_hits = true;
  state.kv.Need(txn, reads);
}
void Need(const IncrementRequest& increment, const State& state, store::ReadSet* reads) {
  state.timeline->keyspace(store::Model::kEtcd).Get(increment.key, 0, reads);
}

// ---- Execution

Result<PutResponse> Execute(const PutRequest& put, const Execution& run) {
  return ExecuteOnKeys(put, run);
}
Result<DeleteRangeResponse> Execute(const DeleteRangeRequest& erase, const Execution& run) {
  return ExecuteOnKeys(erase, run);
}
Result<TxnResponse> Execute(const TxnRequest& txn, const Execution& run) {
  return ExecuteOnKeys(txn, run);
}

Result<IncrementResponse> Execute(const IncrementRequest& increment, const Execution& run) {
  const std::optional<store::KeyValue> previous = run.keys().Get(increment.key);
  const std::optional<std::int64_t> before = previous ? ParseCounter(previous->value.view()) : 0;
  if (!before) {
    return Status::FailedPrecondition("quorate: the value of " + QuoteKey(increment.key) +
                                      " is not a decimal integer of 64 bits");
  }
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*before, increment.by, &sum)) {
    return Status::FailedPrecondition("quorate: the value of " + QuoteKey(increment.key) + " would overflow 64 bits");
  }

  const PutRequest put{.key = increment.key, .value = Bytes(std::to_string(sum)), .ignore_lease = previous.has_value()};
  RETURN_IF_ERROR(ExecuteOnKeys(put, run).status());
  return IncrementResponse{sum};
}

Result<CompactResponse> Execute(const CompactRequest& compact, const Execution& run) {
  store::Keyspace& keys = run.keys();
  if (compact.revision == 0 && keys.compact_revision() == 0) {
    return CompactResponse{};  // As in etcd, this succeeds and does nothing before the first compaction.
  }
  if (compact.revision <= keys.compact_revision()) return errors::Compacted();
  if (compact.revision > keys.revision()) return errors::FutureRevision();
  keys.Compact(compact.revision);
  return CompactResponse{};
}

}  // namespace quorate::coord
