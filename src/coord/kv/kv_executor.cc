#include "coord/kv/kv_executor.h"

#include <limits>
#include <memory>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/limits/sliced_task.h"
#include "coord/auth/ranges.h"
#include "coord/errors.h"
#include "coord/execution.h"
#include "coord/kv/range.h"
#include "coord/lock/fencing.h"
#include "coord/machine.h"
#include "coord/session/ownership.h"

namespace quorate::coord {
namespace {

using NestedTxn = std::shared_ptr<const TxnRequest>;

// The server's limit on operations is a setting of each member, judged before the log. What is in the log must be
// executed alike everywhere, so here only the limits that are the same everywhere count.
constexpr std::size_t kNoOpsLimit = std::numeric_limits<std::size_t>::max();
// CheckTxnCost keeps transactions with larger answers out of the log, but a log may hold one from an older build. Its
// writes are applied as before. The ranges beyond this budget are answered with their count and no keys.
constexpr std::uint64_t kTxnAnswerBytesMax = 4 * kReadBytesMax;

const std::vector<RequestOp>& Branch(const TxnRequest& request, bool succeeded) {
  return succeeded ? request.success : request.failure;
}

}  // namespace

template <class Request>
Status KvExecutor::CheckReadLimit(const Request& request) const {
  return limits_reads_ ? CheckReadBytes(keys_, request) : Status();
}

Result<PutResponse> KvExecutor::Execute(const PutRequest& request, const Execution& run) {
  RETURN_IF_ERROR(CheckPut(request));
  RETURN_IF_ERROR(CheckReadLimit(request));
  RETURN_IF_ERROR(Validate(request, run.state));
  if (fencing_.AppliesTo(run.envelope)) RETURN_IF_ERROR(AdmitWrite(run.envelope, request.key, {}));
  timeline_.Begin();
  return Run(request);
}

Result<DeleteRangeResponse> KvExecutor::Execute(const DeleteRangeRequest& request, const Execution& run) {
  RETURN_IF_ERROR(CheckDeleteRange(request));
  RETURN_IF_ERROR(CheckReadLimit(request));
  if (fencing_.AppliesTo(run.envelope)) RETURN_IF_ERROR(AdmitWrite(run.envelope, request.key, request.end));
  timeline_.Begin();
  return Run(request);
}

Result<TxnResponse> KvExecutor::Execute(const TxnRequest& request, const Execution& run) {
  RETURN_IF_ERROR(CheckTxn(request, kNoOpsLimit));
  RETURN_IF_ERROR(CheckReadLimit(request));
  Path path;
  Choose(request, &path, nullptr);
  std::size_t at = 0;
  if (Status valid = Validate(request, path, &at, run.state); !valid.ok()) {
    if (QUORATE_BUG(coord_txn_partial_apply)) RunFirstOp(Branch(request, path.front()), run.state);
    return valid;
  }
  if (fencing_.AppliesTo(run.envelope)) {
    WriteSet writes;
    at = 0;
    GatherWrites(request, path, &at, &writes);
    RETURN_IF_ERROR(fencing_.Admit(run.envelope, std::move(writes)));
  }
  at = 0;
  timeline_.Begin();
  store::ReadBudget budget{kTxnAnswerBytesMax};
  TxnResponse response = Run(request, path, &at, &budget);
  if (QUORATE_BUG(coord_cas_compares_after_write))
    response.succeeded = ComparesHold(keys_, fencing_, request.compares, nullptr);
  return response;
}

void KvExecutor::Choose(const TxnRequest& request, Path* path, store::ReadSet* reads) const {
  const bool succeeded = ComparesHold(keys_, fencing_, request.compares, reads);
  path->push_back(succeeded);
  for (const RequestOp& op : Branch(request, succeeded)) {
    if (const auto* nested = std::get_if<NestedTxn>(&op)) Choose(**nested, path, reads);
  }
}

Status KvExecutor::Validate(const PutRequest& request, const State& state) const {
  if (!MayAttachTo(state, request.lease)) return errors::LeaseNotFound();
  if ((request.ignore_value || request.ignore_lease) && !keys_.Exists(request.key)) return errors::KeyNotFound();
  return {};
}

Status KvExecutor::Validate(const TxnRequest& request, const Path& path, std::size_t* at, const State& state) const {
  for (const RequestOp& op : Branch(request, path[(*at)++])) {
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      RETURN_IF_ERROR(CheckRevision(keys_, range->revision));
    } else if (const auto* put = std::get_if<PutRequest>(&op)) {
      RETURN_IF_ERROR(Validate(*put, state));
    } else if (const auto* nested = std::get_if<NestedTxn>(&op)) {
      RETURN_IF_ERROR(Validate(**nested, path, at, state));
    }
  }
  return {};
}

void KvExecutor::GatherWrites(const TxnRequest& request, const Path& path, std::size_t* at, WriteSet* writes) const {
  for (const Compare& compare : request.compares) {
    if (std::optional<Fence> shown = fencing_.FenceOf(compare)) writes->fences.push_back(*std::move(shown));
  }
  for (const RequestOp& op : Branch(request, path[(*at)++])) {
    if (const auto* put = std::get_if<PutRequest>(&op)) {
      writes->ranges.emplace_back(put->key, "");
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
      writes->ranges.emplace_back(erase->key, erase->end);
    } else if (const auto* nested = std::get_if<NestedTxn>(&op)) {
      if (!QUORATE_BUG(lock_nested_write_unchecked)) GatherWrites(**nested, path, at, writes);
    }
  }
}

Status KvExecutor::AdmitWrite(const Envelope& envelope, std::string_view key, std::string_view end) {
  return fencing_.Admit(envelope, {.ranges = {std::pair(key, end)}});
}

PutResponse KvExecutor::Run(const PutRequest& request) {
  Bytes value = request.value;
  std::int64_t lease = request.lease;
  PutResponse response;
  if (request.prev_kv || request.ignore_value || request.ignore_lease) {
    const bool whole = request.prev_kv || request.ignore_value;
    std::optional<store::KeyValue> previous = whole ? keys_.Get(request.key) : keys_.GetMeta(request.key);
    // Missing after validation only if an earlier operation of the same transaction deleted it by an open range, which
    // the overlap check does not see; etcd fails there, here nothing is kept.
    if (previous) {
      if (request.ignore_value) value = previous->value;
      if (request.ignore_lease) lease = previous->lease;
    }
    if (request.prev_kv) response.prev_kv = std::move(previous);
  }
  keys_.Put(request.key, std::move(value), lease);
  sessions_.Attach(request.key, lease);
  return response;
}

bool KvExecutor::Delete(std::string_view key) {
  const bool existed = keys_.Delete(key);
  if (existed) sessions_.Detach(key);
  return existed;
}

DeleteRangeResponse KvExecutor::Run(const DeleteRangeRequest& request) {
  DeleteRangeResponse response;
  if (request.end.empty() && !request.prev_kv) {
    response.deleted = Delete(request.key) ? 1 : 0;
    return response;
  }
  if (request.prev_kv) response.prev_kvs = keys_.Range(request.key, request.end, {}).kvs;
  response.deleted =
      keys_.DeleteRange(request.key, request.end, [this](std::string_view key) { sessions_.Detach(key); });
  return response;
}

void KvExecutor::RunFirstOp(const std::vector<RequestOp>& ops, const State& state) {
  const auto* put = std::get_if<PutRequest>(&ops.front());
  if (put == nullptr || !Validate(*put, state).ok()) return;
  timeline_.Begin();
  Run(*put);
}

RangeResponse KvExecutor::Run(const RangeRequest& request, store::ReadBudget* budget) const {
  RangeResponse response = ExecuteRange(keys_, request, nullptr, budget);
  if (budget->exceeded && !request.count_only) {
    response.kvs = std::vector<store::KeyValue>();
    response.more = response.count > 0;
  }
  return response;
}

TxnResponse KvExecutor::Run(const TxnRequest& request, const Path& path, std::size_t* at, store::ReadBudget* budget) {
  TxnResponse response;
  response.succeeded = path[(*at)++];
  const std::vector<RequestOp>& ops = Branch(request, response.succeeded);
  response.responses.reserve(ops.size());
  for (const RequestOp& op : ops) {
    SlicedTask::CountWork(kChangeWork);
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      response.responses.emplace_back(Run(*range, budget));
    } else if (const auto* put = std::get_if<PutRequest>(&op)) {
      response.responses.emplace_back(Run(*put));
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
      response.responses.emplace_back(Run(*erase));
    } else {
      const TxnRequest& nested = *std::get<NestedTxn>(op);
      response.responses.emplace_back(std::make_shared<const TxnResponse>(Run(nested, path, at, budget)));
    }
  }
  return response;
}

void KvExecutor::Need(const PutRequest& request, store::ReadSet* reads) const {
  if (request.prev_kv || request.ignore_value) keys_.Get(request.key, 0, reads);
}

void KvExecutor::Need(const DeleteRangeRequest& request, store::ReadSet* reads) const {
  if (request.prev_kv && CheckReadLimit(request).ok()) keys_.Range(request.key, request.end, {}, reads);
}

// What the operations of a transaction have written before one of its ranges.
struct KvExecutor::EarlierWrites {
  KeyRanges deleted;
  std::int64_t puts = 0;
};

void KvExecutor::Need(const TxnRequest& request, store::ReadSet* reads) const {
  if (!CheckTxn(request, kNoOpsLimit).ok() || !CheckReadLimit(request).ok()) return;
  Path path;
  Choose(request, &path, reads);
  if (!reads->missing.empty()) return;  // which branches are taken is not known yet
  std::size_t at = 0;
  EarlierWrites earlier;
  store::ReadBudget budget{kTxnAnswerBytesMax};
  Need(request, path, &at, &earlier, reads, &budget);
}

// Against the state before the transaction: what its own operations write is in memory anyway.
void KvExecutor::Need(const TxnRequest& request, const Path& path, std::size_t* at, EarlierWrites* earlier,
                      store::ReadSet* reads, store::ReadBudget* budget) const {
  for (const RequestOp& op : Branch(request, path[(*at)++])) {
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      if (CheckRevision(keys_, range->revision).ok()) Need(*range, *earlier, reads, budget);
    } else if (const auto* put = std::get_if<PutRequest>(&op)) {
      Need(*put, reads);
      ++earlier->puts;
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
      Need(*erase, reads);
      earlier->deleted.Add(erase->key, erase->end);
    } else {
      Need(*std::get<NestedTxn>(op), path, at, earlier, reads, budget);
    }
  }
}

void KvExecutor::Need(const RangeRequest& request, const EarlierWrites& earlier, store::ReadSet* reads,
                      store::ReadBudget* budget) const {
  if (budget->exceeded || request.count_only) return;

  // Each earlier put may take one key out of the chosen ones, and a deletion any number of them.
  store::RangeOptions options = RangeOptionsOf(request);
  options.budget = budget;
  const bool has_known_limit = options.limit > 0 && options.scan_limit == 0 && earlier.deleted.empty();
  options.limit = has_known_limit ? std::min<std::int64_t>(options.limit, INT32_MAX) + earlier.puts : 0;
  ExecuteRange(keys_, request, options, reads);

  // A range in key order goes as much further as keys before its end are deleted by then.
  std::int64_t left = options.scan_limit;
  const bool keys_only = request.keys_only && request.target != RangeRequest::SortTarget::kValue;
  if (earlier.deleted.empty() || left == 0 || request.revision > 0 || keys_only) return;
  for (const store::KeyValue& kv : keys_.Range(request.key, request.end, {.keys_only = true}).kvs) {
    SlicedTask::CountWork(kVisitWork);
    const std::string_view key = kv.key.view();
    if (earlier.deleted.Cover(key, {})) continue;
    keys_.Get(key, 0, reads);
    if (--left == 0) return;
  }
}

std::uint64_t ReadBytes(const store::Keyspace& keys, const PutRequest& request, store::SizePrecision) {
  return request.prev_kv || request.ignore_value ? keys.SizeOf(request.key, {}) : 0;
}
std::uint64_t ReadBytes(const store::Keyspace& keys, const DeleteRangeRequest& request,
                        store::SizePrecision precision) {
  return request.prev_kv ? keys.SizeOf(request.key, request.end, 0, 0, precision) : 0;
}
std::uint64_t ReadBytes(const store::Keyspace& keys, const RangeRequest& request, store::SizePrecision precision) {
  if (request.count_only || request.keys_only || !CheckRevision(keys, request.revision).ok()) return 0;
  return keys.SizeOf(request.key, request.end, request.revision > 0 ? request.revision : 0, LimitOfReading(request),
                     precision);
}

namespace {

std::uint64_t ReadBytes(const store::Keyspace& keys, const NestedTxn& request, store::SizePrecision precision) {
  return request == nullptr ? 0 : coord::ReadBytes(keys, *request, precision);
}

}  // namespace

// Both branches count: which one is taken may be known only after the values were read.
std::uint64_t ReadBytes(const store::Keyspace& keys, const TxnRequest& request, store::SizePrecision precision) {
  std::uint64_t bytes = 0;
  for (const Compare& compare : request.compares) {
    if (compare.target == Compare::Target::kValue) bytes += keys.SizeOf(compare.key, compare.end, 0, 0, precision);
  }
  for (const auto* branch : {&request.success, &request.failure}) {
    for (const RequestOp& op : *branch) {
      bytes += std::visit([&](const auto& inner) { return ReadBytes(keys, inner, precision); }, op);
    }
  }
  return bytes;
}

namespace {

template <class Request>
Status CheckBytes(const store::Keyspace& keys, const Request& request) {
  return ReadBytes(keys, request, store::SizePrecision::kExact) > kReadBytesMax ? errors::ReadsTooMuch() : Status();
}

}  // namespace

Status CheckReadBytes(const store::Keyspace& keys, const PutRequest& request) {
  return CheckBytes(keys, request);
}
Status CheckReadBytes(const store::Keyspace& keys, const DeleteRangeRequest& request) {
  return CheckBytes(keys, request);
}
Status CheckReadBytes(const store::Keyspace& keys, const TxnRequest& request) {
  return CheckBytes(keys, request);
}

}  // namespace quorate::coord
