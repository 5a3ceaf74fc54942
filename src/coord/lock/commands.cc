#include "coord/lock/commands.h"

#include <string>
#include <utility>
#include <vector>

#include "base/bug.h"
#include "coord/errors.h"
#include "coord/execution.h"
#include "coord/lock/texts.h"
#include "coord/plan.h"
#include "coord/session/ownership.h"

namespace quorate::coord {
namespace {

Status CheckTicketName(const TicketName& name) {
  if (name.session != 0 && (name.ticket != 0 || name.call != 0)) return CheckLockName(name.lock);
  return Status::InvalidArgument("quorate: name the session, and the ticket or the call");
}

// To end another user's ticket would be to break the lock.
Status CheckTicketUser(const Ticket& ticket, const Execution& run) {
  if (ticket.user.empty() || ticket.user == run.envelope.principal) return {};
  const bool root = run.state.access.CheckAdmin({run.envelope.principal, run.envelope.auth_revision}).ok();
  return root ? Status() : errors::TicketOfAnother(ticket);
}

// Null: it has ended, or never was.
Result<const Ticket*> FindOwnTicket(const TicketName& name, const Execution& run) {
  RETURN_IF_ERROR(CheckTicketName(name));
  const Locks& locks = run.state.locks;
  const Ticket* ticket = name.ticket != 0 ? locks.Find(name.ticket) : locks.FindCall(name.session, name.call);
  if (ticket == nullptr) return ticket;
  if (ticket->session != name.session || ticket->lock != name.lock) return errors::TicketOfAnother(*ticket);
  RETURN_IF_ERROR(CheckTicketUser(*ticket, run));
  return ticket;
}

}  // namespace

// ---- forms

Status CheckForm(const AcquireLock& acquire) {
  RETURN_IF_ERROR(CheckLockName(acquire.lock));
  RETURN_IF_ERROR(CheckSize("the owner", acquire.owner, 0, kLockTextBytesMax));
  if (acquire.mode > LockMode::kSemaphore) return Status::InvalidArgument("quorate: there is no such mode of a lock");
  if ((acquire.mode == LockMode::kSemaphore) != (acquire.places != 0)) {
    return Status::InvalidArgument("quorate: a semaphore has one place or more, and other locks have none");
  }
  if (acquire.ttl_ms == 0) return {};
  if (acquire.call != 0) return Status::InvalidArgument("quorate: a call has its number in a session: name a lease");
  const bool within = acquire.ttl_ms >= kSessionTtlMinMs && acquire.ttl_ms <= kSessionTtlMaxMs;
  return within ? Status() : errors::SessionTtlOutOfRange();
}
Status CheckForm(const RenewLock& renew) {
  return CheckTicketName(renew.of);
}
Status CheckForm(const ReleaseLock& release) {
  return CheckTicketName(release.of);
}
Status CheckForm(const BreakLock& request) {
  RETURN_IF_ERROR(CheckLockName(request.lock));
  RETURN_IF_ERROR(CheckSize("who", request.who, 0, kLockTextBytesMax));
  return CheckSize("why", request.why, 1, kLockTextBytesMax);
}
Status CheckForm(const AddGuard& add) {
  RETURN_IF_ERROR(CheckLockName(add.lock));
  return CheckSize("a guarded prefix", add.prefix, 1, kLockNameBytesMax);
}
Status CheckForm(const RemoveGuard& remove) {
  RETURN_IF_ERROR(CheckForm(AddGuard{remove.lock, remove.prefix}));
  RETURN_IF_ERROR(CheckSize("who", remove.who, 0, kLockTextBytesMax));
  return CheckSize("why", remove.why, 0, kLockTextBytesMax);
}

// ---- plans: a lock is for who may write the key of its name

void AddTouches(const AcquireLock& acquire, Touches* touches) {
  touches->Writes(acquire.lock, {});
  touches->KeepsKeysOf(acquire.session);
}
void AddTouches(const RenewLock& renew, Touches* touches) {
  touches->Writes(renew.of.lock, {});
  touches->KeepsKeysOf(renew.of.session);
}
void AddTouches(const ReleaseLock& release, Touches* touches) {
  touches->Writes(release.of.lock, {});
}
void AddTouches(const AddGuard& add, Touches* touches) {
  touches->Writes(add.lock, {});
  touches->Guards(add.prefix);
}
void AddTouches(const RemoveGuard& remove, Touches* touches) {
  touches->Writes(remove.lock, {});
  touches->Guards(remove.prefix);
}

// ---- execution

Result<TicketState> Execute(const AcquireLock& acquire, const Execution& run) {
  RETURN_IF_ERROR(CheckForm(acquire));
  if (acquire.ttl_ms == 0 && IsPrivateSession(run.state, acquire.session)) {
    return errors::SessionNotFound(SessionId(static_cast<std::uint64_t>(acquire.session)));
  }
  Locks& locks = run.state.locks;
  if (const Ticket* first = locks.FindCall(acquire.session, acquire.call)) {
    RETURN_IF_ERROR(CheckTicketUser(*first, run));
    if (first->lock == acquire.lock && first->mode == acquire.mode)
      return TicketState{{}, locks.Info(*first, run.now_ns())};
    return Status::InvalidArgument("quorate: call " + std::to_string(acquire.call) +
                                   " of this session has asked for another lock or mode");
  }
  if (locks.IsUsed(acquire.session, acquire.call) && !QUORATE_BUG(lock_repeat_granted_anew)) {
    return errors::TicketEnded(acquire.lock, "call " + std::to_string(acquire.call) + " of this session is over");
  }
  Result<TicketState> state = locks.Acquire(acquire, run.envelope.principal, run.now_ns());
  run.GrantFreedLocks();
  return state;
}

Result<TicketState> Execute(const RenewLock& renew, const Execution& run) {
  const Result<const Ticket*> ticket = FindOwnTicket(renew.of, run);
  if (!ticket.ok()) return ticket.status();
  // A ticket on a private session dates from a lower feature level.
  if (*ticket == nullptr || IsPrivateSession(run.state, renew.of.session)) return errors::TicketUnknown(renew.of.lock);
  run.state.sessions.Prolong(renew.of.session, run.now_ns());
  return TicketState{{}, run.state.locks.Info(**ticket, run.now_ns())};
}

Result<LocksChanged> Execute(const ReleaseLock& release, const Execution& run) {
  const Result<const Ticket*> ticket = FindOwnTicket(release.of, run);
  if (!ticket.ok()) return ticket.status();
  if (*ticket == nullptr) {
    if (IsPrivateSession(run.state, release.of.session)) return LocksChanged{0};
    run.state.locks.UseCall(release.of.session, release.of.call);  // its acquire may still be on the way
    return LocksChanged{0};
  }
  run.state.locks.End((*ticket)->id, {});
  run.GrantFreedLocks();
  return LocksChanged{1};
}

Result<LocksChanged> Execute(const BreakLock& request, const Execution& run) {
  RETURN_IF_ERROR(CheckForm(request));
  Locks& locks = run.state.locks;
  const Locks::Lock* lock = locks.FindLock(request.lock);
  if (lock == nullptr) return LocksChanged{0};
  std::vector<TicketId> broken;
  if (request.ticket == 0) broken.assign(lock->holders.begin(), lock->holders.end());
  if (lock->holders.contains(request.ticket) || lock->waiters.contains(request.ticket)) broken = {request.ticket};
  if (broken.empty()) return LocksChanged{0};
  std::string what = Describe(locks.ticket(broken.front()));
  if (broken.size() > 1) what += " and " + std::to_string(broken.size() - 1) + " more";
  run.state.incidents.Record(LockIncident::Kind::kBroken, request.lock, std::move(what), run.envelope,
                             {request.who, request.why});
  const std::string by = request.who.empty() ? "an operator" : QuoteName(request.who);
  const Status why = errors::TicketEnded(request.lock, "it was broken by " + by + ": " + QuoteName(request.why));
  for (const TicketId id : broken) locks.End(id, why);
  run.GrantFreedLocks();
  return LocksChanged{broken.size()};
}

Result<LocksChanged> Execute(const AddGuard& add, const Execution& run) {
  RETURN_IF_ERROR(CheckForm(add));
  const Result<bool> added = run.state.guards.Add({add.prefix, add.lock});
  if (!added.ok()) return added.status();
  return LocksChanged{*added ? 1U : 0U};
}

Result<LocksChanged> Execute(const RemoveGuard& remove, const Execution& run) {
  RETURN_IF_ERROR(CheckForm(remove));
  if (!run.state.guards.Remove({remove.prefix, remove.lock})) return LocksChanged{0};
  run.state.incidents.Record(LockIncident::Kind::kUnguarded, remove.lock, "prefix " + QuoteKey(remove.prefix),
                             run.envelope, {remove.who, remove.why});
  return LocksChanged{1};
}

Result<LocksChanged> Execute(const EndWaits&, const Execution& run) {
  const LocksChanged ended{run.state.locks.EndLateWaits(run.now_ns())};
  run.GrantFreedLocks();
  return ended;
}

Result<LocksChanged> Execute(const EndDeadlock& end, const Execution& run) {
  std::vector<const Ticket*> cycle;
  for (const TicketId id : end.cycle) {
    const Ticket* ticket = run.state.locks.Find(id);
    const bool waited = cycle.size() % 2 == 0;
    if (ticket == nullptr || waited != (ticket->token == 0)) return LocksChanged{0};
    cycle.push_back(ticket);
  }
  if (cycle.empty()) return LocksChanged{0};
  const std::string text = DescribeCycle(cycle);
  run.state.incidents.Record(LockIncident::Kind::kDeadlock, cycle.front()->lock, text, run.envelope);
  run.state.locks.End(end.cycle.front(), errors::Deadlock(text));
  run.GrantFreedLocks();
  return LocksChanged{1};
}

Status AdmitEndOfSession(std::int64_t session, const Execution& run) {
  Writes writes;
  for (const Ticket* ticket : run.state.locks.OfSession(session)) {
    RETURN_IF_ERROR(CheckTicketUser(*ticket, run));
    if (ticket->token != 0) writes.fences.push_back({.lock = ticket->lock, .granted = ticket->token});
  }
  if (!run.state.fencing.Concerns(run.envelope) || QUORATE_BUG(lock_revocation_unchecked)) return {};
  for (const std::string_view key : run.state.sessions.KeysOf(session)) writes.ranges.emplace_back(key, "");
  return run.state.fencing.Admit(run.envelope, std::move(writes));
}

}  // namespace quorate::coord
