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

// Each deleted key gets a record and an event until the next flush. Counting the keys is skipped if all would fit.
std::uint64_t WorkingBytesOf(const coord::DeleteRangeRequest& deletion, const coord::Machine& machine,
                             std::uint64_t enough_bytes) {
  constexpr std::uint64_t kDeletedKeyBytes = 150;
  if (deletion.end.empty()) return 0;
  const store::KeyspaceStats keyspace = machine.stats().keyspace;
  const std::uint64_t key_bytes = kDeletedKeyBytes + keyspace.index_bytes / std::max<std::uint64_t>(keyspace.keys, 1);
  if (keyspace.live_keys * key_bytes <= enough_bytes) return 0;

  coord::RangeRequest range;
  range.key = deletion.key;
  range.end = deletion.end;
  range.count_only = true;
  const Result<coord::RangeResponse> counted = machine.Range(range);
  return counted.ok() ? static_cast<std::uint64_t>(counted->count) * key_bytes : 0;
}

// Returns the largest deletion of the transaction, because its ranges may overlap.
std::uint64_t WorkingBytesOf(const coord::TxnRequest& txn, const coord::Machine& machine, std::uint64_t enough_bytes) {
  std::uint64_t bytes = 0;
  for (const std::vector<coord::RequestOp>* branch : {&txn.success, &txn.failure}) {
    for (const coord::RequestOp& operation : *branch) {
      if (const auto* deletion = std::get_if<coord::DeleteRangeRequest>(&operation))
        bytes = std::max(bytes, WorkingBytesOf(*deletion, machine, enough_bytes));
      const auto* nested = std::get_if<std::shared_ptr<const coord::TxnRequest>>(&operation);
      if (nested != nullptr && *nested != nullptr)
        bytes = std::max(bytes, WorkingBytesOf(**nested, machine, enough_bytes));
    }
  }
  return bytes;
}

// Machine::ReadBytes looks only at the first keys of a range. This bounds what the others add to the answer.
std::uint64_t UnseenAnswerBytesOf(coord::RangeRequest range, const coord::Machine& machine) {
  constexpr std::int64_t kSeenKeysMin = 16'384;
  constexpr std::uint64_t kReturnedKeyBytes = 250;  // Besides its record.
  const bool is_short = range.end.empty() || range.count_only || (range.limit > 0 && range.limit <= kSeenKeysMin);
  if (is_short || machine.CountIndexEntries(range) <= kSeenKeysMin) return 0;

  const bool returns_values = !range.keys_only;
  range = {.key = range.key, .end = range.end, .revision = range.revision, .count_only = true};
  const Result<coord::RangeResponse> counted = machine.Range(range);
  if (!counted.ok() || counted->count <= kSeenKeysMin) return 0;

  const std::uint64_t value_bytes = returns_values ? std::min(machine.size_bytes(), coord::kReadBytesMax) : 0;
  return (2 * value_bytes) + (static_cast<std::uint64_t>(counted->count) * kReturnedKeyBytes);
}

std::uint64_t UnseenAnswerBytesOf(const coord::DeleteRangeRequest& deletion, const coord::Machine& machine) {
  return deletion.prev_kv ? UnseenAnswerBytesOf(coord::RangeRequest{.key = deletion.key, .end = deletion.end}, machine)
                          : 0;
}

std::uint64_t UnseenAnswerBytesOf(const coord::TxnRequest& txn, const coord::Machine& machine) {
  std::uint64_t bytes = 0;
  for (const std::vector<coord::RequestOp>* branch : {&txn.success, &txn.failure}) {
    for (const coord::RequestOp& operation : *branch) {
      if (const auto* range = std::get_if<coord::RangeRequest>(&operation))
        bytes += UnseenAnswerBytesOf(*range, machine);
      if (const auto* deletion = std::get_if<coord::DeleteRangeRequest>(&operation)) {
        bytes += UnseenAnswerBytesOf(*deletion, machine);
      }
      const auto* nested = std::get_if<std::shared_ptr<const coord::TxnRequest>>(&operation);
      if (nested != nullptr && *nested != nullptr) bytes += UnseenAnswerBytesOf(**nested, machine);
    }
  }
  return bytes;
}

// The values that a command returns are held once as records, and once encoded.
std::uint64_t AnswerBytesOf(const coord::CommandBody& body, const coord::Machine& machine) {
  std::uint64_t unseen_bytes = 0;
  if (const auto* txn = std::get_if<coord::TxnRequest>(&body)) unseen_bytes = UnseenAnswerBytesOf(*txn, machine);
  if (const auto* deletion = std::get_if<coord::DeleteRangeRequest>(&body)) {
    unseen_bytes = UnseenAnswerBytesOf(*deletion, machine);
  }
  return std::max(2 * machine.ReadBytes(body), unseen_bytes);
}

std::uint64_t WorkingBytesOfCommand(const coord::CommandBody& body, coord::Machine& machine,
                                    std::uint64_t enough_bytes) {
  if (const auto* deletion = std::get_if<coord::DeleteRangeRequest>(&body))
    return WorkingBytesOf(*deletion, machine, enough_bytes);
  if (const auto* txn = std::get_if<coord::TxnRequest>(&body)) return WorkingBytesOf(*txn, machine, enough_bytes);
  if (const auto* change = std::get_if<coord::ChangeConsul>(&body))
    return coord::consul::WorkingBytesOf(machine.consul().store(), *change);
  return 0;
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
  const bool may_exceed = left_bytes < 4 * coord::kReadBytesMax && coord::Plan(body).may_be_long();
  const std::uint64_t answer_bytes = may_exceed ? AnswerBytesOf(body, machine) : 0;
  if (answer_bytes + WorkingBytesOfCommand(body, machine, left_bytes) <= left_bytes) return Status::Ok();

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
