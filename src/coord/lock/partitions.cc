#include "coord/lock/partitions.h"

#include <iterator>
#include <string_view>
#include <utility>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::coord {
namespace {

std::string PartitionRowKey(Revision token) {
  return OrderedNumber(static_cast<std::uint64_t>(token));
}

}  // namespace

void Partitions::Load(const std::map<TicketId, Ticket>& tickets) {
  rows_.Load([&](std::string_view key, const PartitionOwner& owner) {
    const auto ticket = tickets.find(owner.worker);
    if (ticket == tickets.end() || !IsWorker(ticket->second)) return false;

    const auto token = static_cast<Revision>(Reader(key).GetOrdered64());
    Pool& pool = pools_.at(ticket->second.lock);
    if (key != PartitionRowKey(token) || pool.free.erase(owner.number) == 0) return false;
    pool.workers.at(owner.worker).partitions.emplace(token, owner.number);
    owners_.emplace(token, owner);
    return true;
  });
  leaving_rows_.Load([&](std::string_view key, bool leaving) {
    const auto ticket = tickets.find(Reader(key).GetOrdered64());
    if (!leaving || ticket == tickets.end() || key != OrderedNumber(ticket->first) || !IsWorker(ticket->second))
      return false;

    Pool& pool = pools_.at(ticket->second.lock);
    pool.workers.at(ticket->first).leaving = true;
    ++pool.leaving_count;
    return true;
  });
  for (auto& [lock, pool] : pools_) UpdateQuotas(&pool);
}

void Partitions::AddWorker(const Ticket& worker) {
  const auto [entry, is_first] = pools_.try_emplace(worker.lock);
  Pool& pool = entry->second;
  if (is_first) {
    pool.size = worker.places;
    for (std::uint32_t number = 0; number < pool.size; ++number) pool.free.insert(pool.free.end(), number);
  }
  CHECK(pool.size == worker.places);
  pool.workers.try_emplace(worker.id);
  pool.workers_changed = true;
}

void Partitions::MarkLeaving(const Ticket& worker) {
  Pool& pool = pools_.at(worker.lock);
  Worker& leaver = pool.workers.at(worker.id);
  if (leaver.leaving) return;

  leaving_rows_.Put(OrderedNumber(worker.id), nullptr, true);
  leaver.leaving = true;
  leaver.quota = 0;
  ++pool.leaving_count;
  pool.below_quota.erase(worker.id);
  pool.workers_changed = true;
}

void Partitions::RemoveWorker(const Ticket& worker) {
  Pool& pool = pools_.at(worker.lock);
  const auto& held = pool.workers.at(worker.id).partitions;
  while (!held.empty()) GiveBack(worker, held.rbegin()->first);

  if (pool.workers.at(worker.id).leaving) {
    leaving_rows_.Erase(OrderedNumber(worker.id), true);
    --pool.leaving_count;
  }
  pool.workers.erase(worker.id);
  pool.below_quota.erase(worker.id);
  pool.workers_changed = true;
  if (pool.workers.empty()) pools_.erase(worker.lock);
}

bool Partitions::GiveBack(const Ticket& worker, Revision token) {
  const auto owner = owners_.find(token);
  if (owner == owners_.end() || owner->second.worker != worker.id) return false;

  Pool& pool = pools_.at(worker.lock);
  Worker& giver = pool.workers.at(worker.id);
  giver.partitions.erase(token);
  if (giver.partitions.size() < giver.quota) pool.below_quota.insert(worker.id);
  pool.free.insert(owner->second.number);
  rows_.Erase(PartitionRowKey(token), owner->second);
  owners_.erase(owner);
  return true;
}

std::vector<TicketId> Partitions::Assign(const std::string& lock, const std::function<Revision()>& next_token) {
  const auto entry = pools_.find(lock);
  if (entry == pools_.end() || entry->second.leaving_count == entry->second.workers.size()) return {};
  Pool& pool = entry->second;
  std::vector<TicketId> changed = pool.workers_changed ? UpdateQuotas(&pool) : std::vector<TicketId>();

  while (!pool.free.empty()) {
    CHECK(!pool.below_quota.empty());
    const TicketId id = *pool.below_quota.begin();
    Worker& taker = pool.workers.at(id);
    const PartitionOwner owner{.worker = id, .number = pool.free.extract(pool.free.begin()).value()};
    const Revision token = next_token();
    rows_.Put(PartitionRowKey(token), nullptr, owner);
    owners_.emplace_hint(owners_.end(), token, owner);
    taker.partitions.emplace_hint(taker.partitions.end(), token, owner.number);

    if (taker.partitions.size() == taker.quota) pool.below_quota.erase(id);
    if (changed.empty() || changed.back() != id) changed.push_back(id);
  }
  return changed;
}

std::vector<TicketId> Partitions::UpdateQuotas(Pool* pool) {
  pool->workers_changed = false;
  const std::size_t staying_count = pool->workers.size() - pool->leaving_count;
  if (staying_count == 0) return {};
  const std::size_t share = pool->size / staying_count;
  const std::size_t larger_shares = pool->size % staying_count;

  std::vector<TicketId> above_quota;
  std::size_t rank = 0;
  for (auto& [id, worker] : pool->workers) {
    if (worker.leaving) continue;
    const std::size_t quota = rank < larger_shares ? share + 1 : share;
    const std::size_t before = std::exchange(worker.quota, quota);
    if (quota == 0 && before == 0) break;  // Quotas never rise with the rank, so the other workers have none either.
    ++rank;

    const std::size_t held = worker.partitions.size();
    if (held < quota) {
      pool->below_quota.insert(id);
    } else {
      pool->below_quota.erase(id);
    }
    if (held > quota && quota < before && !QUORATE_BUG(partition_stop_not_announced)) above_quota.push_back(id);
  }
  return above_quota;
}

const PartitionOwner* Partitions::Find(Revision token) const {
  const auto owner = owners_.find(token);
  return owner == owners_.end() ? nullptr : &owner->second;
}

Assignment Partitions::AssignmentOf(const Ticket& ticket, Revision after_token) const {
  if (!IsWorker(ticket)) return {};
  const Worker& worker = pools_.at(ticket.lock).workers.at(ticket.id);
  const auto& held = worker.partitions;

  Assignment assignment;
  for (auto it = held.upper_bound(after_token); it != held.end(); ++it)
    assignment.partitions.push_back({.number = it->second, .token = it->first});
  if (held.size() > worker.quota) {
    const auto excess = static_cast<std::ptrdiff_t>(held.size() - worker.quota);
    assignment.stop_from = std::prev(held.end(), excess)->first;
  }
  return assignment;
}

}  // namespace quorate::coord
