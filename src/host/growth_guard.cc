#include "host/growth_guard.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "coord/consul/bulk_change.h"
#include "coord/consul/change_feed.h"
#include "coord/errors.h"
#include "coord/kv/kv_executor.h"
#include "coord/plan.h"
#include "coord/txn/participant.h"
#include "txn/sql/ledger.h"

namespace quorate::host {
namespace {

// A transaction with databases must be able to end, because it may lock the keys that are to be deleted.
bool WritesOnlyTheLedger(const coord::TxnRequest& request) {
  const auto is_allowed = [](const coord::RequestOp& operation) {
    if (const auto* put = std::get_if<coord::PutRequest>(&operation)) return put->key.starts_with(txn::kLedgerPrefix);
    const auto* nested = std::get_if<std::shared_ptr<const coord::TxnRequest>>(&operation);
    return nested == nullptr || *nested == nullptr || WritesOnlyTheLedger(**nested);
  };
  return std::ranges::all_of(request.success, is_allowed) && std::ranges::all_of(request.failure, is_allowed);
}

// A restore or an import may exceed the quota however much of it is free, so its refusal raises no alarm.
bool IsPartOfLoad(const coord::CommandBody& body) {
  const auto* change = std::get_if<coord::ChangeConsul>(&body);
  return change != nullptr ? coord::consul::IsPartOfLoad(*change) : std::holds_alternative<coord::ImportZnodes>(body);
}

bool AddsData(const coord::CommandBody& body, const coord::Machine& machine) {
  constexpr std::uint64_t kExemptSessionBytes = 2 << 20;  // About 14,000 leases.
  if (coord::RulesOf(body).opens_session) return machine.memory().session_bytes > kExemptSessionBytes;

  // The parts of a restore are stored beside the old state, although the quota counts only their excess over it.
  if (const auto* change = std::get_if<coord::ChangeConsul>(&body))
    return coord::consul::IsPartOfLoad(*change) ||
           (change->adds_bytes != 0 && !coord::consul::AddsOnlyCredentials(*change));
  if (coord::RoomCost(body) == 0) return false;
  const auto* txn = std::get_if<coord::TxnRequest>(&body);
  return txn == nullptr || !WritesOnlyTheLedger(*txn);
}

// Calls `visit` with each range that a command may read or delete.
void ForEachRange(const coord::TxnRequest& txn, const auto& visit) {
  for (const std::vector<coord::RequestOp>* branch : {&txn.success, &txn.failure}) {
    for (const coord::RequestOp& operation : *branch) {
      if (const auto* range = std::get_if<coord::RangeRequest>(&operation)) visit(*range);
      if (const auto* deletion = std::get_if<coord::DeleteRangeRequest>(&operation)) visit(*deletion);
      const auto* nested = std::get_if<std::shared_ptr<const coord::TxnRequest>>(&operation);
      if (nested != nullptr && *nested != nullptr) ForEachRange(**nested, visit);
    }
  }
}

// Estimates the memory that a command on etcd's keys takes while it is applied and answered.
class WorkingBytesEstimate {
 public:
  explicit WorkingBytesEstimate(const coord::Machine& machine) : machine_(machine) {
    const store::KeyspaceStats keyspace = machine.stats().keyspace;
    all_keys_ = keyspace.keys;
    name_bytes_ = keyspace.index_bytes / std::max<std::uint64_t>(keyspace.keys, 1);
  }

  // Of a command that deletes and returns all keys. It counts no range.
  std::uint64_t WorstBytes() const {
    return (all_keys_ * (kDeletedKeyBytes + name_bytes_ + kReturnedKeyBytes)) + (2 * coord::kReadBytesMax);
  }

  void Add(const coord::DeleteRangeRequest& deletion) {
    const std::uint64_t keys = CountKeys({.key = deletion.key, .end = deletion.end});
    deleted_keys_ = std::max(deleted_keys_, keys);  // The ranges may overlap.
    if (deletion.prev_kv) AddReturnedKeys(keys, /*with_values=*/true);
  }

  void Add(const coord::RangeRequest& range) {
    if (range.count_only) return;

    // Counting at an old revision would visit each key.
    const std::uint64_t keys = range.revision > 0 && !range.end.empty()
                                   ? machine_.CountIndexEntries(range)
                                   : CountKeys({.key = range.key, .end = range.end});
    AddReturnedKeys(range.limit > 0 ? std::min<std::uint64_t>(keys, range.limit) : keys, !range.keys_only);
  }

  std::uint64_t BytesOf(const coord::CommandBody& body) const {
    // The values are held once as records, and once encoded.
    const std::uint64_t value_bytes =
        returns_many_values_ ? std::min(machine_.size_bytes(), coord::kReadBytesMax) : machine_.ReadBytes(body);
    return (deleted_keys_ * (kDeletedKeyBytes + name_bytes_)) + (returned_keys_ * kReturnedKeyBytes) +
           (2 * value_bytes);
  }

 private:
  static constexpr std::uint64_t kDeletedKeyBytes = 150;   // Its record and its event, until the next flush.
  static constexpr std::uint64_t kReturnedKeyBytes = 250;  // Besides its record.

  std::uint64_t CountKeys(coord::RangeRequest range) const {
    if (range.end.empty()) return 1;

    range.count_only = true;
    const Result<coord::RangeResponse> counted = machine_.Range(range);
    return counted.ok() ? static_cast<std::uint64_t>(counted->count) : 0;
  }

  void AddReturnedKeys(std::uint64_t keys, bool with_values) {
    returned_keys_ += keys;
    returns_many_values_ = returns_many_values_ || (with_values && keys > store::kLowerBoundEntriesMax);
  }

  const coord::Machine& machine_;
  std::uint64_t all_keys_ = 0;
  std::uint64_t name_bytes_ = 0;  // On average.
  std::uint64_t deleted_keys_ = 0;
  std::uint64_t returned_keys_ = 0;
  bool returns_many_values_ = false;  // Machine::ReadBytes would miss some of them.
};

bool FitsInto(std::uint64_t left_bytes, const coord::CommandBody& body, coord::Machine& machine) {
  if (const auto* change = std::get_if<coord::ChangeConsul>(&body)) {
    return coord::consul::WorkingBytesOf(machine.consul().store(), *change) <= left_bytes;
  }
  if (!coord::Plan(body).may_be_long()) return true;

  WorkingBytesEstimate estimate(machine);
  if (estimate.WorstBytes() <= left_bytes) return true;

  if (const auto* deletion = std::get_if<coord::DeleteRangeRequest>(&body)) estimate.Add(*deletion);
  if (const auto* txn = std::get_if<coord::TxnRequest>(&body)) {
    ForEachRange(*txn, [&estimate](const auto& range) { estimate.Add(range); });
  }
  return estimate.BytesOf(body) <= left_bytes;
}

}  // namespace

GrowthGuard::Verdict GrowthGuard::Check(const coord::CommandBody& body, const consensus::Membership& members,
                                        coord::Machine& machine, std::uint64_t quota_bytes) const {
  if (capacity_of_ && AddsData(body, machine)) {
    if (Status voters = CheckVoters(members, machine); !voters.ok()) return {std::move(voters)};
  }
  if (Status working = CheckWorkingMemory(body, machine); !working.ok()) return {std::move(working)};
  if (quota_bytes == 0) return {};

  if (std::holds_alternative<coord::PreparePart>(body) &&
      machine.participant().ExceedsOutcomeQuota(body, quota_bytes)) {
    return {coord::errors::OutcomesOverQuota()};
  }

  const std::uint64_t added_bytes = coord::RoomCost(body);
  if (added_bytes == 0) return {};
  if (!ReachesQuota(machine, added_bytes, quota_bytes)) return {.refusal = {}, .uses_quota = true};
  return {coord::errors::NoSpace(), !IsShrinking(machine) && !IsPartOfLoad(body), true};
}

bool GrowthGuard::ReachesQuota(const coord::Machine& machine, std::uint64_t added_bytes, std::uint64_t quota_bytes) {
  return quota_bytes != 0 && machine.size_bytes() + added_bytes >= quota_bytes;
}

bool GrowthGuard::IsShrinking(const coord::Machine& machine) {
  return machine.stats().keyspace.compaction_backlog != 0;
}

Status GrowthGuard::CheckWorkingMemory(const coord::CommandBody& body, coord::Machine& machine) const {
  // A small deletion must work even when nothing is left.
  const std::uint64_t left_bytes =
      std::max(memory_left_bytes_->load(std::memory_order_relaxed), WorkingMemory::kGuaranteedBytes);
  if (FitsInto(left_bytes, body, machine)) return Status::Ok();

  return Status::ResourceExhausted(
      "quorate: there is not enough memory to change so much in one step: delete fewer keys at once, or raise the "
      "memory limit");
}

Status GrowthGuard::CheckVoters(const consensus::Membership& members, const coord::Machine& machine) const {
  if (!capacity_of_) return Status::Ok();

  const std::uint64_t memory_bytes = machine.memory().state_bytes();
  std::size_t voters_with_capacity = 0;
  bool lacks_memory = false, lacks_disk_space = false;
  for (const ReplicaId voter : members.voters) {
    NodeCapacity capacity = capacity_of_(voter);
    capacity.lacks_memory = capacity.lacks_memory && memory_bytes >= capacity.memory_share_bytes;
    capacity.lacks_disk_space = capacity.lacks_disk_space && machine.size_bytes() >= capacity.disk_share_bytes;
    if (capacity.is_reachable && !capacity.is_full()) ++voters_with_capacity;
    lacks_memory = lacks_memory || capacity.lacks_memory;
    lacks_disk_space = lacks_disk_space || capacity.lacks_disk_space;
  }

  if (2 * voters_with_capacity > members.voters.size()) return Status::Ok();
  if (lacks_memory) return coord::errors::NoSpace();
  return lacks_disk_space ? coord::errors::DiskFull() : Status::Ok();
}

}  // namespace quorate::host
