#include "coord/kv/commands.h"

#include <algorithm>
#include <memory>
#include <variant>
#include <vector>

#include "base/bug.h"
#include "coord/errors.h"
#include "coord/execution.h"
#include "coord/plan.h"

namespace quorate::coord {
namespace {

// etcd's estimate of what its storage adds to a record.
constexpr std::uint64_t kRecordOverheadBytes = 256;

std::uint64_t AddsBytes(const std::vector<RequestOp>& ops) {
  std::uint64_t bytes = 0;
  for (const RequestOp& op : ops) {
    if (const auto* put = std::get_if<PutRequest>(&op)) bytes += coord::AddsBytes(*put);
    const auto* nested = std::get_if<std::shared_ptr<const TxnRequest>>(&op);
    if (nested != nullptr && *nested != nullptr) bytes += coord::AddsBytes(**nested);
  }
  return bytes;
}

void AddTouches(const RangeRequest& range, Touches* touches) {
  touches->Reads(range.key, range.end);
}
void AddTouches(const std::shared_ptr<const TxnRequest>& nested, Touches* touches) {
  if (nested != nullptr) coord::AddTouches(*nested, touches);
}

template <class Request>
auto ExecuteOnKeys(const Request& request, const Execution& run) {
  auto response = run.state.kv.Execute(request, run);
  if (response.ok() || (QUORATE_BUG(coord_txn_partial_apply) && run.state.timeline->wrote())) run.CommitKeys();
  return response;
}

}  // namespace

// ---- plans

// Who attaches a key to a lease has a say in the other keys' lives.
void AddTouches(const PutRequest& put, Touches* touches) {
  touches->Writes(put.key, {});
  if (put.lease != 0) touches->KeepsKeysOf(put.lease);
  if (put.prev_kv) touches->Reads(put.key, {});
}
void AddTouches(const DeleteRangeRequest& erase, Touches* touches) {
  touches->Writes(erase.key, erase.end);
  if (erase.prev_kv) touches->Reads(erase.key, erase.end);
}
void AddTouches(const TxnRequest& txn, Touches* touches) {
  for (const Compare& compare : txn.compares) touches->Compares(compare.key, compare.end);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const RequestOp& op : *branch) std::visit([touches](const auto& one) { AddTouches(one, touches); }, op);
  }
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

std::uint64_t AddsBytes(const PutRequest& put) {
  return kRecordOverheadBytes + put.key.size() + put.value.size();
}
std::uint64_t AddsBytes(const TxnRequest& txn) {
  return std::max(AddsBytes(txn.success), AddsBytes(txn.failure));
}

void Need(const PutRequest& put, const State& state, store::ReadSet* reads) {
  state.kv.Need(put, reads);
}
void Need(const DeleteRangeRequest& erase, const State& state, store::ReadSet* reads) {
  state.kv.Need(erase, reads);
}
void Need(const TxnRequest& txn, const State& state, store::ReadSet* reads) {
  reads->keeps = true;
  state.kv.Need(txn, reads);
}

// ---- execution

Result<PutResponse> Execute(const PutRequest& put, const Execution& run) {
  return ExecuteOnKeys(put, run);
}
Result<DeleteRangeResponse> Execute(const DeleteRangeRequest& erase, const Execution& run) {
  return ExecuteOnKeys(erase, run);
}
Result<TxnResponse> Execute(const TxnRequest& txn, const Execution& run) {
  return ExecuteOnKeys(txn, run);
}

Result<CompactResponse> Execute(const CompactRequest& compact, const Execution& run) {
  store::Keyspace& keys = run.keys();
  if (compact.revision == 0 && keys.compact_revision() == 0) {
    return CompactResponse{};  // as etcd: nothing was compacted yet, and nothing is
  }
  if (compact.revision <= keys.compact_revision()) return errors::Compacted();
  if (compact.revision > keys.revision()) return errors::FutureRevision();
  keys.Compact(compact.revision);
  return CompactResponse{};
}

}  // namespace quorate::coord
