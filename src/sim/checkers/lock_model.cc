#include "sim/checkers/lock_model.h"

#include <algorithm>

#include "base/time_units.h"
#include "coord/lock/fencing.h"
#include "sim/checkers/model.h"
#include "sim/core/scheduler.h"

namespace quorate::sim {

using coord::LockMode;
using coord::LocksChanged;
using coord::Ticket;
using coord::TicketState;

Result<TicketState> LockModel::Run(const coord::AcquireLock& acquire) {
  if (const Ticket* existing = Find({acquire.lock, acquire.session, 0, acquire.call}))
    return TicketState{{}, {*existing}};
  const bool own_session = acquire.ttl_ms != 0;
  if (!own_session && !model_.leases_.contains(acquire.session)) return Status::NotFound("");
  if (calls_.contains({acquire.session, acquire.call}) && acquire.call != 0) return Status::NotFound("");
  for (const auto& [id, other] : tickets_) {
    const bool is_partitioned = other.mode == LockMode::kPartitioned || acquire.mode == LockMode::kPartitioned;
    const bool differs = other.mode != acquire.mode || other.places != acquire.places;
    if (other.lock == acquire.lock && is_partitioned && differs) return Status::InvalidArgument("");
  }
  if (acquire.call != 0) calls_.insert({acquire.session, acquire.call});
  Ticket ticket;
  ticket.id = static_cast<coord::TicketId>(model_.revision_ + 1);
  ticket.lock = acquire.lock;
  ticket.session = acquire.session;
  ticket.owns_session = own_session;
  ticket.call = acquire.call;
  ticket.mode = acquire.mode;
  ticket.places = acquire.places;
  if (acquire.wait_ms != 0) ticket.wait_until_ns = model_.time_ns_ + acquire.wait_ms * kMillisecond;
  if (acquire.no_wait && !IsGrantable(ticket)) return TicketState{{StatusCode::kAlreadyExists, ""}, {}};
  const SessionId session(static_cast<std::uint64_t>(acquire.session));
  if (own_session) RETURN_IF_ERROR(model_.Run(coord::OpenSessionRequest{session, acquire.ttl_ms}).status);
  ++model_.revision_;
  if (IsGrantable(ticket)) Grant(&ticket, ++model_.revision_);
  tickets_[ticket.id] = ticket;
  return TicketState{{}, {ticket}};
}

Result<TicketState> LockModel::Run(const coord::RenewLock& renew) {
  const Ticket* ticket = Find(renew.ref);
  if (ticket == nullptr) return Status::NotFound("");
  model_.Prolong(ticket->session);
  return TicketState{{}, {*ticket}};
}

Result<LocksChanged> LockModel::Run(const coord::ReleaseLock& release) {
  const Ticket* ticket = Find(release.ref);
  if (ticket == nullptr) {
    calls_.insert({release.ref.session, release.ref.call});
    return LocksChanged{0};
  }
  if (ticket->session != release.ref.session) return Status(StatusCode::kPermissionDenied, "");
  EndTicket(ticket->id);
  return LocksChanged{1};
}

Result<LocksChanged> LockModel::Run(const coord::ReleasePartitions& release) {
  const Ticket* worker = Find(release.ref);
  if (worker == nullptr) return LocksChanged{0};
  if (worker->session != release.ref.session) return Status(StatusCode::kPermissionDenied, "");
  if (release.leaving) leaving_.insert(worker->id);
  return LocksChanged{std::erase_if(partitions_, [&](const auto& grant) {
    const bool is_unheard = release.leaving && grant.first > release.after_token;
    return grant.second.worker == worker->id && (is_unheard || std::ranges::contains(release.tokens, grant.first));
  })};
}

Result<LocksChanged> LockModel::Run(const coord::BreakLock& request) {
  LocksChanged changed;
  for (const auto& [id, ticket] : std::map(tickets_)) {
    if (ticket.lock != request.lock || (request.ticket == 0 ? ticket.token == 0 : request.ticket != id)) continue;
    EndTicket(id);
    broken_.insert(id);
    ++changed.count;
  }
  return changed;
}

Result<LocksChanged> LockModel::Run(const coord::AddGuard& add) {
  return LocksChanged{guards_.insert({add.lock, add.prefix}).second ? 1U : 0U};
}
Result<LocksChanged> LockModel::Run(const coord::RemoveGuard& remove) {
  return LocksChanged{guards_.erase({remove.lock, remove.prefix})};
}

Result<LocksChanged> LockModel::Run(const coord::ExpireLockWaits&) {
  const std::size_t before = tickets_.size();
  for (const auto& [id, ticket] : std::map(tickets_)) {
    if (WaitExpired(ticket)) EndTicket(id);
  }
  return LocksChanged{before - tickets_.size()};
}

Result<LocksChanged> LockModel::Run(const coord::ResolveDeadlock& end) {
  for (std::size_t at = 0; at < end.cycle.size(); ++at) {
    if (!tickets_.contains(end.cycle[at]) || (at % 2 == 0 && TokenOf(end.cycle[at]) != 0)) return LocksChanged{0};
  }
  EndTicket(end.cycle.front());
  return LocksChanged{1};
}

void LockModel::AfterCommand() {
  std::erase_if(tickets_, [this](const auto& entry) { return !model_.leases_.contains(entry.second.session); });
  std::erase_if(calls_, [this](const auto& call) { return !model_.leases_.contains(call.first); });
  std::set<std::pair<std::string, coord::TicketId>> waiters;
  for (const auto& [id, ticket] : tickets_) {
    if (ticket.token == 0) waiters.insert({ticket.lock, id});
  }
  std::string last_granted_lock;  // Shared waiters of one lock are granted at the same revision.
  for (const auto& [lock, id] : waiters) {
    Ticket& waiter = tickets_.at(id);
    if (!IsGrantable(waiter)) continue;
    if (WaitExpired(waiter) || model_.leases_.at(waiter.session).deadline_ns <= model_.time_ns_) {
      EndTicket(id);
      continue;
    }
    if (std::exchange(last_granted_lock, lock) != lock || waiter.mode != LockMode::kShared) ++model_.revision_;
    Grant(&waiter, model_.revision_);
  }

  std::erase_if(partitions_, [this](const auto& grant) { return !tickets_.contains(grant.second.worker); });
  std::set<std::string> partitioned_locks;
  for (const auto& [id, ticket] : tickets_) {
    if (ticket.mode == LockMode::kPartitioned && !leaving_.contains(id)) partitioned_locks.insert(ticket.lock);
  }
  for (const std::string& lock : partitioned_locks) AssignPartitions(lock);
}

void LockModel::AssignPartitions(const std::string& lock) {
  const std::vector<coord::TicketId> workers = WorkersOf(lock);
  for (std::uint32_t number = 0; number < tickets_.at(workers.front()).places; ++number) {
    const bool is_owned = std::ranges::any_of(partitions_, [&](const auto& grant) {
      return grant.second.number == number && tickets_.at(grant.second.worker).lock == lock;
    });
    if (is_owned) continue;

    const auto taker = std::ranges::find_if(workers, [this](coord::TicketId worker) {
      return AssignmentOf(worker).partitions.size() < QuotaOf(tickets_.at(worker));
    });
    const Revision token = ++model_.revision_;
    partitions_[token] = {*taker, number};
    all_grants_[token] = {*taker, number};
  }
}

// Deals the partitions out to the workers like cards, and counts those of `worker`.
std::size_t LockModel::QuotaOf(const Ticket& worker) const {
  const std::vector<coord::TicketId> workers = WorkersOf(worker.lock);
  std::size_t quota = 0;
  for (std::size_t card = 0; card < worker.places && !workers.empty(); ++card) {
    if (workers[card % workers.size()] == worker.id) ++quota;
  }
  return quota;
}

std::vector<coord::TicketId> LockModel::WorkersOf(const std::string& lock) const {
  std::vector<coord::TicketId> workers;
  for (const auto& [id, ticket] : tickets_) {
    if (ticket.lock == lock && !leaving_.contains(id)) workers.push_back(id);
  }
  return workers;
}

bool LockModel::HasLeavingWorker() const {
  return std::ranges::any_of(tickets_, [this](const auto& ticket) { return leaving_.contains(ticket.first); });
}

coord::Assignment LockModel::AssignmentOf(coord::TicketId worker) const {
  coord::Assignment assignment;
  for (const auto& [token, owner] : partitions_) {
    if (owner.worker != worker) continue;
    if (assignment.partitions.size() == QuotaOf(tickets_.at(worker))) assignment.stop_from = token;
    assignment.partitions.push_back({owner.number, token});
  }
  return assignment;
}

std::optional<coord::PartitionOwner> LockModel::GrantOf(Revision token) const {
  return all_grants_.contains(token) ? std::optional(all_grants_.at(token)) : std::nullopt;
}

bool LockModel::IsGrantable(const Ticket& waiter) const {
  std::uint32_t holders = 0;
  for (const auto& [id, other] : tickets_) {
    if (other.lock != waiter.lock || id >= waiter.id) continue;
    if (other.token == 0 || other.mode != waiter.mode) return false;
    ++holders;
  }
  if (waiter.mode == LockMode::kPartitioned) return true;
  return waiter.mode == LockMode::kShared || holders < (waiter.mode == LockMode::kExclusive ? 1 : waiter.places);
}

bool LockModel::WaitExpired(const Ticket& ticket) const {
  return ticket.token == 0 && ticket.wait_until_ns != 0 && ticket.wait_until_ns <= model_.time_ns_;
}

void LockModel::Grant(Ticket* ticket, Revision token) {
  ticket->token = tokens_[ticket->id] = token;
  if (ticket->owns_session) model_.Prolong(ticket->session);
}

void LockModel::EndTicket(coord::TicketId id) {
  const Ticket ended = tickets_.extract(id).mapped();
  if (ended.owns_session && model_.leases_.at(ended.session).keys.empty()) model_.leases_.erase(ended.session);
}

const Ticket* LockModel::Find(const coord::TicketRef& name) const {
  for (const auto& [id, ticket] : tickets_) {
    const bool by_call =
        name.ticket == 0 && name.call != 0 && ticket.session == name.session && ticket.call == name.call;
    if (by_call || id == name.ticket) return &ticket;
  }
  return nullptr;
}

Revision LockModel::TokenOf(coord::TicketId ticket) const {
  return tokens_.contains(ticket) ? tokens_.at(ticket) : 0;
}

std::optional<coord::Fence> LockModel::FenceOf(const coord::Compare& compare) {
  if (!compare.key.starts_with(coord::kFenceKeyPrefix)) return std::nullopt;
  return coord::Fence{0, compare.key.substr(coord::kFenceKeyPrefix.size()), compare.number};
}

std::vector<coord::Fence> LockModel::FencesOf(std::int64_t session) const {
  std::vector<coord::Fence> fences;
  for (const auto& [id, ticket] : tickets_) {
    if (ticket.session == session) fences.push_back({0, ticket.lock, ticket.token});
  }
  for (const auto& [token, owner] : partitions_) {
    if (tickets_.at(owner.worker).session == session) fences.push_back({0, "", token});
  }
  return fences;
}

const Ticket* LockModel::HolderOf(const coord::Fence& fence) const {
  for (const auto& [id, ticket] : tickets_) {
    const bool has_partition = partitions_.contains(fence.granted) && partitions_.at(fence.granted).worker == id;
    const bool has_token = has_partition || (ticket.token != 0 && ticket.token == fence.granted);
    if (has_token && (fence.lock.empty() || fence.lock == ticket.lock)) return &ticket;
  }
  return nullptr;
}

bool LockModel::MayWrite(const coord::Envelope& envelope, std::vector<coord::Fence> fences, const std::string& key,
                         const std::string& end) const {
  for (const coord::Fence& fence : envelope.fences) {
    if (HolderOf(fence) == nullptr) return false;
    fences.push_back(fence);
  }
  return envelope.force || std::all_of(guards_.begin(), guards_.end(), [&](const auto& guard) {
           const std::string& first = std::max(key, guard.second);  // The lowest key that could be in both ranges.
           const bool in_range = end.empty() ? first == key : first < end || end == std::string(1, '\0');
           if (!in_range || !first.starts_with(guard.second)) return true;
           return std::ranges::any_of(fences, [&](const coord::Fence& fence) {
             const Ticket* holder = HolderOf(fence);
             return holder != nullptr && holder->lock == guard.first && Admits(fence, guard.second, key, end);
           });
         });
}

// Simulated guards end with a slash, and '0' is the character after it.
bool LockModel::Admits(const coord::Fence& fence, const std::string& prefix, const std::string& key,
                       const std::string& end) const {
  const LockMode mode = HolderOf(fence)->mode;
  if (!partitions_.contains(fence.granted)) return mode == LockMode::kExclusive || mode == LockMode::kSemaphore;
  const std::string partition = prefix + std::to_string(partitions_.at(fence.granted).number);
  return key.starts_with(partition + "/") && end != std::string(1, '\0') && end <= partition + "0";
}

}  // namespace quorate::sim
