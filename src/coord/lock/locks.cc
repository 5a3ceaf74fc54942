#include "coord/lock/locks.h"

#include <algorithm>

#include "base/bug.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/lock/errors.h"

namespace quorate::coord {
namespace {

constexpr std::uint64_t kWaitMsMax = 1'000'000'000'000;  // 31 years. A longer wait could overflow cluster time.
constexpr std::size_t kExpiredWaitsMax = 500;            // Per command.

Ticket MakeTicket(const AcquireLock& request, const std::string& user, std::uint64_t now_ns) {
  return {.lock = request.lock,
          .owner = request.owner,
          .user = user,
          .session = request.session,
          .owns_session = request.ttl_ms != 0,
          .call = request.call,
          .thread = request.thread,
          .mode = request.mode,
          .places = request.places,
          .since_ns = now_ns};
}

SessionId AsSession(std::int64_t id) {
  return SessionId(static_cast<std::uint64_t>(id));
}

}  // namespace

bool IsCompatible(const Ticket& ticket, const Ticket& holder, std::size_t holders) {
  if (ticket.mode != holder.mode || ticket.mode == LockMode::kExclusive) return false;
  if (ticket.mode == LockMode::kPartitioned) return ticket.places == holder.places;
  return ticket.mode == LockMode::kShared || holders < ticket.places + (QUORATE_BUG(lock_one_place_more) ? 1 : 0);
}

Locks::Locks(Tables& tables, store::Timeline& timeline, Sessions& sessions, const LockLimits& limits)
    : timeline_(timeline),
      sessions_(sessions),
      limits_(limits),
      max_evicted_token_row_(tables),
      lock_rows_(tables),
      call_rows_(tables),
      ticket_rows_(tables),
      partitions_(tables) {
  Load();
}

void Locks::Load() {
  max_evicted_token_row_.Load([this](std::string_view, Revision token) {
    max_evicted_token_ = token;
    return token > 0;
  });
  lock_rows_.Load([this](std::string_view name, Revision newest) {
    const auto lock = locks_.try_emplace(std::string(name)).first;
    lock->second.newest_token = newest;
    return newest > 0 && newest <= timeline_.revision() && free_locks_.emplace(newest, lock).second;
  });
  call_rows_.Load([this](std::string_view session, UsedCalls used) {
    return calls_.emplace(static_cast<std::int64_t>(Reader(session).GetOrdered64()), std::move(used)).second;
  });
  ticket_rows_.Load([this](std::string_view id, Ticket loaded) {
    loaded.id = Reader(id).GetOrdered64();
    const Lock* lock = FindLock(loaded.lock);
    if (lock == nullptr || !sessions_.Exists(loaded.session) || std::cmp_greater(loaded.id, timeline_.revision()))
      return false;
    if (loaded.mode == LockMode::kPartitioned && loaded.places > kPartitionsMax) return false;
    if (loaded.token == 0 ? lock->holders.empty() : !CanGrant(loaded, *lock)) return false;
    if (QUORATE_BUG(lock_granted_again_after_snapshot)) locks_.at(loaded.lock).waiters.insert(loaded.id);
    free_locks_.erase(lock->newest_token);
    const auto [stored, inserted] = tickets_.emplace(loaded.id, loaded);
    if (inserted) Index(stored->second);
    return inserted;
  });
  partitions_.Load(tickets_);
}

// ---- Changes

Result<TicketState> Locks::Acquire(const AcquireLock& request, const std::string& user, std::uint64_t now_ns) {
  Ticket new_ticket = MakeTicket(request, user, now_ns);
  const Lock* lock = FindLock(new_ticket.lock);
  const bool overtakes = QUORATE_BUG(lock_reader_overtakes_writer) && new_ticket.mode == LockMode::kShared;
  const bool grant_now = lock == nullptr || ((lock->waiters.empty() || overtakes) && CanGrant(new_ticket, *lock));
  if (!new_ticket.owns_session && !sessions_.Exists(new_ticket.session))
    return errors::SessionNotFound(AsSession(new_ticket.session));
  RETURN_IF_ERROR(CheckCapacity(new_ticket, lock));
  RETURN_IF_ERROR(CheckMode(new_ticket, lock));
  if (!grant_now && request.no_wait) {
    // Otherwise a delayed duplicate could be granted after the client has seen the refusal.
    MarkCallUsed(new_ticket.session, new_ticket.call);
    return TicketState{errors::LockBusy(ticket(*lock->holders.begin())), {}};
  }
  if (new_ticket.owns_session)
    RETURN_IF_ERROR(sessions_.Open({AsSession(new_ticket.session), request.ttl_ms}, now_ns).status());
  MarkCallUsed(new_ticket.session, new_ticket.call);
  // The id is a revision, so that a restore raises it. It differs from the token. Otherwise a client that confuses the
  // two would appear to work until it first has to wait.
  const TicketId id = new_ticket.id = static_cast<TicketId>(timeline_.AllocateRevision());
  if (grant_now) {
    new_ticket.token = NextToken(new_ticket.lock);
  } else if (request.wait_ms != 0) {
    new_ticket.wait_until_ns = now_ns + std::min(request.wait_ms, kWaitMsMax) * kMillisecond;
  }
  ticket_rows_.Put(OrderedNumber(new_ticket.id), nullptr, new_ticket);
  const Ticket& stored = tickets_.emplace_hint(tickets_.end(), id, std::move(new_ticket))->second;
  Index(stored);
  if (IsWorker(stored)) locks_to_grant_.insert(stored.lock);
  return TicketState{{}, Info(stored, now_ns)};
}

Status Locks::CheckCapacity(const Ticket& new_ticket, const Lock* lock) const {
  if (tickets_.size() >= limits_.tickets) return errors::LockLimit(limits_.tickets, "holders and waiters of all locks");
  const bool adds_partitions =
      new_ticket.mode == LockMode::kPartitioned && (lock == nullptr || lock->tickets_with_places == 0);
  if (adds_partitions && partition_count_ + new_ticket.places > limits_.partitions) {
    return errors::TooManyPartitions(limits_.partitions);
  }
  if (lock == nullptr || lock->waiters.size() < limits_.waiters) return {};
  return errors::LockLimit(limits_.waiters, "waiters for lock " + QuoteName(new_ticket.lock));
}

// Workers stay for as long as they run. A ticket of another mode would wait for ever, and so would all later workers.
Status Locks::CheckMode(const Ticket& new_ticket, const Lock* lock) const {
  if (lock == nullptr || lock->holders.empty()) return {};
  const bool is_partitioned = ticket(*lock->holders.begin()).mode == LockMode::kPartitioned;
  if (is_partitioned != (new_ticket.mode == LockMode::kPartitioned)) {
    return errors::PartitionedAndOtherMode(new_ticket.lock, is_partitioned);
  }

  const bool places_differ =
      new_ticket.places != 0 && lock->tickets_with_places != 0 && lock->places != new_ticket.places;
  return places_differ ? errors::OtherPlaces(new_ticket, lock->places) : Status();
}

bool Locks::CanGrant(const Ticket& candidate, const Lock& lock) const {
  return lock.holders.empty() || IsCompatible(candidate, ticket(*lock.holders.begin()), lock.holders.size());
}

void Locks::End(TicketId id, Status reason) {
  const auto node = tickets_.extract(id);
  const Ticket& ended = node.mapped();
  Unindex(ended);
  ticket_rows_.Erase(OrderedNumber(id), ended);
  locks_to_grant_.insert(ended.lock);
  notices_.push_back({id, ended.lock, std::move(reason)});
  // A session that was opened for this ticket ends with it, unless the session has keys or other tickets.
  const bool idle =
      ended.owns_session && sessions_.KeyCount(ended.session) == 0 && TicketsOfSession(ended.session).empty();
  if (idle && sessions_.Close({AsSession(ended.session)}).ok()) OnSessionEnded(ended.session);
}

std::size_t Locks::GiveBack(const Ticket& worker, const ReleasePartitions& release) {
  if (!IsWorker(worker)) return 0;
  std::vector<Revision> tokens = release.tokens;
  if (release.leaving) {
    partitions_.MarkLeaving(worker);
    for (const Partition& unheard : partitions_.AssignmentOf(worker, release.after_token).partitions)
      tokens.push_back(unheard.token);
  }

  std::size_t count = 0;
  for (const Revision token : tokens) {
    if (partitions_.GiveBack(worker, token)) ++count;
  }
  locks_to_grant_.insert(worker.lock);
  return count;
}

std::size_t Locks::ExpireWaits(std::uint64_t now_ns) {
  std::size_t ended = 0;
  for (; ended < kExpiredWaitsMax && HasExpiredWait(now_ns); ++ended) {
    const Ticket& waiter = ticket(wait_deadlines_.begin()->second);
    End(waiter.id, errors::WaitTimedOut(waiter));
  }
  return ended;
}

void Locks::OnSessionEnded(std::int64_t session) {
  for (const Ticket* held : TicketsOfSession(session)) {
    if (QUORATE_BUG(lock_waiter_outlives_session) && held->token == 0 && !held->owns_session) continue;
    End(held->id, errors::TicketEnded(held->lock, "its session is over"));
  }
  if (const auto used = calls_.extract(session))
    call_rows_.Erase(OrderedNumber(AsSession(session).value), used.mapped());
}

void Locks::MarkCallUsed(std::int64_t session, std::uint64_t call) {
  if (call == 0 || !sessions_.Exists(session) || IsCallUsed(session, call)) return;
  const auto [used, inserted] = calls_.try_emplace(session);
  const UsedCalls before = used->second;
  used->second.Add(call);
  call_rows_.Put(OrderedNumber(AsSession(session).value), inserted ? nullptr : &before, used->second);
}

std::vector<LockNotice> Locks::GrantPending(std::uint64_t now_ns) {
  while (!locks_to_grant_.empty()) {
    const auto lock = locks_.find(*locks_to_grant_.begin());
    GrantWaiters(lock->first, now_ns);
    for (const TicketId worker : partitions_.Assign(lock->first, [&] { return NextToken(lock->first); }))
      notices_.push_back({worker, lock->first, {}});
    if (lock->second.holders.empty()) free_locks_.emplace(lock->second.newest_token, lock);
    locks_to_grant_.erase(lock->first);
  }
  EvictFreeLocks();
  return std::exchange(notices_, {});
}

void Locks::GrantWaiters(const std::string& name, std::uint64_t now_ns) {
  const Lock& lock = locks_.at(name);
  Revision token = QUORATE_BUG(lock_token_used_twice) ? lock.newest_token : 0;
  while (!lock.waiters.empty() && CanGrant(ticket(*lock.waiters.begin()), lock)) {
    Ticket& next = tickets_.at(*lock.waiters.begin());
    if (Status expired = CheckWaiterNotExpired(next, now_ns); !expired.ok()) {
      End(next.id, std::move(expired));
      continue;
    }
    // Each semaphore holder or worker gets its own token. A shared token would let a former holder keep writing.
    if (token == 0 || next.places != 0) token = NextToken(name);
    const Ticket before = next;
    Unindex(next);
    next.token = token;
    next.since_ns = now_ns;
    next.wait_until_ns = 0;
    Index(next);
    ticket_rows_.Put(OrderedNumber(next.id), &before, next);
    if (next.owns_session) sessions_.Prolong(next.session, now_ns);
    notices_.push_back({next.id, name, {}});
  }
}

// The leader proposes expiries up to a tick late, so a grant checks the deadlines itself.
Status Locks::CheckWaiterNotExpired(const Ticket& waiter, std::uint64_t now_ns) const {
  if (waiter.wait_until_ns != 0 && waiter.wait_until_ns <= now_ns) return errors::WaitTimedOut(waiter);
  return sessions_.IsOverdue(waiter.session, now_ns) ? errors::TicketEnded(waiter.lock, "its session is over")
                                                     : Status();
}

Revision Locks::NextToken(const std::string& name) {
  Lock& lock = locks_[name];
  const Revision before = std::exchange(lock.newest_token, timeline_.AllocateRevision());
  lock_rows_.Put(name, before == 0 ? nullptr : &before, lock.newest_token);
  free_locks_.erase(before);
  return lock.newest_token;
}

void Locks::Index(const Ticket& ticket) {
  Lock& lock = locks_.at(ticket.lock);
  if (ticket.places != 0) {
    if (ticket.mode == LockMode::kPartitioned && lock.tickets_with_places == 0) partition_count_ += ticket.places;
    ++lock.tickets_with_places;
    lock.places = ticket.places;
  }
  if (IsWorker(ticket)) partitions_.AddWorker(ticket);
  by_session_.insert({ticket.session, ticket.call, ticket.id});
  if (ticket.token != 0) {
    lock.holders.insert(ticket.id);
    holding_.insert({ticket.token, ticket.id});
    return;
  }
  lock.waiters.insert(ticket.id);
  waiting_.insert({ThreadOf(ticket), ticket.id});
  if (ticket.wait_until_ns != 0) wait_deadlines_.insert({ticket.wait_until_ns, ticket.id});
}

void Locks::Unindex(const Ticket& ticket) {
  Lock& lock = locks_.at(ticket.lock);
  if (ticket.places != 0) {
    --lock.tickets_with_places;
    if (ticket.mode == LockMode::kPartitioned && lock.tickets_with_places == 0) partition_count_ -= ticket.places;
  }
  if (IsWorker(ticket)) partitions_.RemoveWorker(ticket);
  by_session_.erase({ticket.session, ticket.call, ticket.id});
  lock.holders.erase(ticket.id);
  holding_.erase({ticket.token, ticket.id});
  lock.waiters.erase(ticket.id);
  waiting_.erase({ThreadOf(ticket), ticket.id});
  wait_deadlines_.erase({ticket.wait_until_ns, ticket.id});
}

void Locks::EvictFreeLocks() {
  for (; free_locks_.size() > limits_.free_locks; free_locks_.erase(free_locks_.begin())) {
    const auto [newest, lock] = *free_locks_.begin();
    lock_rows_.Erase(lock->first, newest);
    locks_.erase(lock);
    if (newest < max_evicted_token_) continue;
    max_evicted_token_row_.Put({}, max_evicted_token_ == 0 ? nullptr : &max_evicted_token_, newest);
    max_evicted_token_ = newest;
  }
}

void Locks::RaiseTokenBound(Revision token) {
  if (max_evicted_token_ == 0) return;  // A restore sets the bound of every state that has had a lock.
  max_evicted_token_row_.Put({}, &max_evicted_token_, token);
  max_evicted_token_ = token;
}

// ---- Reads

bool Locks::IsCallUsed(std::int64_t session, std::uint64_t call) const {
  const auto used = calls_.find(session);
  return used != calls_.end() && used->second.Has(call);
}

const Ticket* Locks::Find(TicketId id) const {
  const auto found = tickets_.find(id);
  return found == tickets_.end() ? nullptr : &found->second;
}

const Ticket* Locks::FindCall(std::int64_t session, std::uint64_t call) const {
  const auto found = by_session_.lower_bound({session, call, 0});
  if (call == 0 || found == by_session_.end()) return nullptr;
  const auto& [found_session, found_call, id] = *found;
  return found_session == session && found_call == call ? &ticket(id) : nullptr;
}

const Ticket* Locks::FindHolder(Revision token) const {
  if (const PartitionOwner* owner = partitions_.Find(token)) return &ticket(owner->worker);
  const auto found = holding_.lower_bound({token, 0});
  return found != holding_.end() && found->first == token ? &ticket(found->second) : nullptr;
}

const Locks::Lock* Locks::FindLock(std::string_view name) const {
  const auto found = locks_.find(name);
  return found == locks_.end() ? nullptr : &found->second;
}

const Ticket* Locks::NewestHolder(std::string_view name) const {
  const Lock* lock = FindLock(name);
  return lock == nullptr || lock->holders.empty() ? nullptr : &ticket(*lock->holders.rbegin());
}

Revision Locks::NewestToken(std::string_view name) const {
  const Lock* lock = FindLock(name);
  return lock == nullptr ? max_evicted_token_ : lock->newest_token;
}

std::vector<const Ticket*> Locks::TicketsOfSession(std::int64_t session) const {
  std::vector<const Ticket*> found;
  for (auto it = by_session_.lower_bound({session, 0, 0}); it != by_session_.end() && std::get<0>(*it) == session;
       ++it) {
    found.push_back(&ticket(std::get<2>(*it)));
  }
  return found;
}

TicketInfo Locks::Info(const Ticket& ticket, std::uint64_t now_ns) const {
  const auto ms_between = [](std::uint64_t from, std::uint64_t to) {
    return to > from ? (to - from) / kMillisecond : 0;
  };
  const SessionRecord& session = sessions_.record(ticket.session);
  const std::uint64_t wait_left_ms = std::max<std::uint64_t>(ms_between(now_ns, ticket.wait_until_ns), 1);
  return {ticket, ms_between(ticket.since_ns, now_ns), session.ttl_ms, ms_between(now_ns, session.deadline_ns),
          ticket.wait_until_ns == 0 ? 0 : wait_left_ms};
}

}  // namespace quorate::coord
