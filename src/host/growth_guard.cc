#include "host/growth_guard.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "coord/consul/bulk_change.h"
#include "coord/consul/change_feed.h"
#include "coord/errors.h"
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

bool AddsData(const coord::CommandBody& body) {
  // The parts of a restore are stored beside the old state, although the quota counts only their excess over it.
  if (const auto* change = std::get_if<coord::ChangeConsul>(&body))
    return coord::consul::IsPartOfLoad(*change) ||
           (change->adds_bytes != 0 && !coord::consul::AddsOnlyCredentials(*change));
  if (coord::RoomCost(body) == 0 || std::holds_alternative<coord::LeaseGrantRequest>(body)) return false;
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

Status GrowthGuard::Check(const coord::CommandBody& body, const consensus::Membership& members,
                          coord::Machine& machine) const {
  if (capacity_of_ && AddsData(body)) RETURN_IF_ERROR(CheckVoters(members));

  // A small deletion must work even when nothing is left.
  constexpr std::uint64_t kAlwaysAllowedBytes = 4 << 20;
  const std::uint64_t left_bytes = std::max(memory_left_bytes_->load(std::memory_order_relaxed), kAlwaysAllowedBytes);
  if (WorkingBytesOfCommand(body, machine, left_bytes) <= left_bytes) return Status::Ok();
  return Status::ResourceExhausted(
      "quorate: there is not enough memory to change so much in one step: delete fewer keys at once, or raise the "
      "memory limit");
}

Status GrowthGuard::CheckVoters(const consensus::Membership& members) const {
  if (!capacity_of_) return Status::Ok();

  std::size_t voters_with_capacity = 0;
  bool lacks_memory = false, lacks_disk_space = false;
  for (const ReplicaId voter : members.voters) {
    const NodeCapacity capacity = capacity_of_(voter);
    if (capacity.is_reachable && !capacity.is_full()) ++voters_with_capacity;
    lacks_memory = lacks_memory || capacity.lacks_memory;
    lacks_disk_space = lacks_disk_space || capacity.lacks_disk_space;
  }

  if (2 * voters_with_capacity > members.voters.size()) return Status::Ok();
  if (lacks_memory) return coord::errors::NoSpace();
  return lacks_disk_space ? coord::errors::DiskFull() : Status::Ok();
}

}  // namespace quorate::host
