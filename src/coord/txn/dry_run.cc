#include "coord/txn/dry_run.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "coord/kv/range.h"
#include "coord/session/ownership.h"
#include "coord/state.h"
#include "coord/txn/errors.h"
#include "coord/txn/pending_writes.h"

namespace quorate::coord::cross_space {
namespace {

constexpr std::uint64_t kBranchReadsMax = 16 << 20;

class DryRunner {
 public:
  DryRunner(const State& state, store::ReadSet* reads)
      : state_(state), keys_(state.timeline->keyspace(store::Model::kEtcd)), reads_(reads) {}

  DryRunResult RunBranch(const TxnRequest& request, bool succeeded) && {
    const std::vector<ResponseOp> responses = Run(request, succeeded);
    if (budget_.exceeded) return {errors::PartReadsTooMuch()};
    if (!result_.refusal.ok()) return {result_.refusal};
    result_.branch.responses = EncodeResponses(responses);
    return std::move(result_);
  }

 private:
  std::vector<ResponseOp> Run(const TxnRequest& request, bool succeeded) {
    for (const Compare& compare : request.compares) {
      if (std::optional<Fence> fence = state_.fencing.FenceOf(compare)) result_.fences.push_back(*std::move(fence));
    }
    std::vector<ResponseOp> responses;
    for (const RequestOp& op : succeeded ? request.success : request.failure) {
      if (!result_.refusal.ok() || budget_.exceeded) break;
      std::visit([&](const auto& operation) { responses.emplace_back(Run(operation)); }, op);
    }
    return responses;
  }

  std::shared_ptr<const TxnResponse> Run(const std::shared_ptr<const TxnRequest>& nested) {
    const bool succeeded = ComparesHold(keys_, state_.fencing, nested->compares, reads_);
    return std::make_shared<const TxnResponse>(TxnResponse{succeeded, Run(*nested, succeeded)});
  }

  RangeResponse Run(const RangeRequest& range) {
    result_.refusal = CheckRevision(keys_, range.revision);
    if (!result_.refusal.ok()) return {};
    if (range.revision > 0 || !pending_.Affects(range.key, range.end)) {
      return ExecuteRange(keys_, range, reads_, &budget_);
    }
    const bool keys_only = range.count_only || (range.keys_only && range.target != RangeRequest::SortTarget::kValue);
    std::vector<store::KeyValue> kvs =
        keys_.Range(range.key, range.end, {.keys_only = keys_only, .budget = &budget_}, reads_).kvs;
    kvs = pending_.Overlay(range.key, range.end, std::move(kvs), keys_only, keys_.revision() + 1, &budget_);
    const std::int64_t count = std::ssize(kvs);
    if (const std::int64_t limit = LimitOfReading(range); limit > 0 && limit < count) kvs.resize(limit);
    if (range.count_only) kvs.clear();
    RangeResponse response = ShapeRange(range, {std::move(kvs), count});
    for (store::KeyValue& kv : response.kvs) {
      if (kv.create_revision > keys_.revision()) kv.create_revision = 0;
      if (kv.mod_revision > keys_.revision()) kv.mod_revision = 0;
    }
    return response;
  }

  PutResponse Run(const PutRequest& put) {
    Change change{false, put.key, put.value.ToString(), put.lease};
    PutResponse response;
    if (put.prev_kv || put.ignore_value || put.ignore_lease) {
      for (const store::KeyValue& before :
           Run(RangeRequest{.key = put.key, .end = {}, .keys_only = !MayReadValues(put)}).kvs) {
        if (put.ignore_value) change.value_or_end = before.value.view();
        if (put.ignore_lease) change.lease = before.lease;
        if (put.prev_kv) response.prev_kv = before;
      }
    }
    if ((put.ignore_value || put.ignore_lease) && !keys_.Exists(put.key)) result_.refusal = errors::KeyNotFound();
    if (!MayAttachTo(state_, put.lease)) result_.refusal = errors::LeaseNotFound();
    result_.branch.changes.push_back(std::move(change));
    return response;
  }

  DeleteRangeResponse Run(const DeleteRangeRequest& erase) {
    RangeResponse before = Run(RangeRequest{.key = erase.key, .end = erase.end, .count_only = !erase.prev_kv});
    result_.branch.changes.push_back({true, erase.key, erase.end});
    return {before.count, std::move(before.kvs)};
  }

  const State& state_;
  const store::Keyspace& keys_;
  store::ReadSet* const reads_;
  store::ReadBudget budget_{kBranchReadsMax};
  DryRunResult result_;
  PendingWrites pending_{result_.branch.changes};
};

BranchResult MakeBranchResult(const DryRunResult& dry_run) {
  return {static_cast<std::uint32_t>(dry_run.refusal.code()), dry_run.refusal.message(), dry_run.branch.responses};
}

}  // namespace

Status CheckPart(const State& state, const PreparePart& part) {
  RETURN_IF_ERROR(CheckTxn(*part.request, std::numeric_limits<std::size_t>::max()));
  return CheckReadBytes(state.timeline->keyspace(store::Model::kEtcd), *part.request);
}

bool ComparesOfPartHold(const State& state, const PreparePart& part, store::ReadSet* reads) {
  const store::Keyspace& keys = state.timeline->keyspace(store::Model::kEtcd);
  const auto changed = [&keys](const UnchangedRange& range) {
    return keys.ChangedSince(range.key, range.end, range.since);
  };
  return std::ranges::none_of(part.unchanged, changed) &&
         ComparesHold(keys, state.fencing, part.request->compares, reads);
}

DryRunResult DryRun(const State& state, const TxnRequest& request, bool succeeded, store::ReadSet* reads) {
  return DryRunner(state, reads).RunBranch(request, succeeded);
}

Vote MakeVote(bool compares_hold, const DryRunResult& success, const DryRunResult& failure, Revision revision) {
  return {.state = {Stage::kPrepared, compares_hold, compares_hold && success.refusal.ok(), failure.refusal.ok()},
          .revision = revision,
          .success = MakeBranchResult(success),
          .failure = MakeBranchResult(failure)};
}

}  // namespace quorate::coord::cross_space
