#include "coord/lock/commands.h"

#include <string>
#include <utility>
#include <vector>

#include "base/bug.h"
#include "coord/errors.h"
#include "coord/execution.h"
#include "coord/lock/errors.h"
#include "coord/plan.h"
#include "coord/session/ownership.h"

namespace quorate::coord {
namespace {

Status ValidateTicketRef(const TicketRef& ref) {
  if (ref.session != 0 && (ref.ticket != 0 || ref.call != 0)) return CheckLockName(ref.lock);
  return Status::InvalidArgument("quorate: name the session, and the ticket or the call");
}

Status ValidateMode(const AcquireLock& acquire) {
  if (acquire.mode > LockMode::kPartitioned) return Status::InvalidArgument("quorate: there is no such mode of a lock");
  if (acquire.mode == LockMode::kPartitioned) {
    if (acquire.places >= 1 && acquire.places <= kPartitionsMax) return {};
    return Status::InvalidArgument("quorate: a lock can have 1 to " + std::to_string(kPartitionsMax) +
                                   " partitions, not " + std::to_string(acquire.places));
  }
  if ((acquire.mode == LockMode::kSemaphore) == (acquire.places != 0)) return {};
  return Status::InvalidArgument("quorate: a semaphore has one place or more, and other locks have none");
}

// Ending another user's ticket amounts to breaking the lock, so only root may do it.
Status CheckTicketUser(const Ticket& ticket, const Execution& run) {
  if (ticket.user.empty() || ticket.user == run.envelope.principal) return {};
  const bool is_admin = run.state.access.CheckAdmin({run.envelope.principal, run.envelope.auth_revision}).ok();
  return is_admin ? Status() : errors::TicketNotOwned(ticket);
}

// Returns null if the ticket has ended or never existed, and an error if it belongs to another session, lock or user.
Result<const Ticket*> FindOwnTicket(const TicketRef& ref, const Execution& run) {
  RETURN_IF_ERROR(ValidateTicketRef(ref));
  const Locks& locks = run.state.locks;
  const Ticket* ticket = ref.ticket != 0 ? locks.Find(ref.ticket) : locks.FindCall(ref.session, ref.call);
  if (ticket == nullptr) return ticket;
  if (ticket->session != ref.session || ticket->lock != ref.lock) return errors::TicketNotOwned(*ticket);
  RETURN_IF_ERROR(CheckTicketUser(*ticket, run));
  return ticket;
}

}  // namespace

// ---- Validation

Status ValidateCommand(const AcquireLock& acquire) {
  RETURN_IF_ERROR(CheckLockName(acquire.lock));
  RETURN_IF_ERROR(CheckSize("the owner", acquire.owner, 0, kLockTextBytesMax));
  RETURN_IF_ERROR(ValidateMode(acquire));
  if (acquire.ttl_ms == 0) return {};
  if (acquire.call != 0) return Status::InvalidArgument("quorate: a call has its number in a session: name a lease");
  const bool ttl_in_range = acquire.ttl_ms >= kSessionTtlMinMs && acquire.ttl_ms <= kSessionTtlMaxMs;
  return ttl_in_range ? Status() : errors::SessionTtlOutOfRange();
}
Status ValidateCommand(const RenewLock& renew) {
  return ValidateTicketRef(renew.ref);
}
Status ValidateCommand(const ReleaseLock& release) {
  return ValidateTicketRef(release.ref);
}
Status ValidateCommand(const ReleasePartitions& release) {
  if (release.tokens.size() <= kPartitionsMax) return ValidateTicketRef(release.ref);
  return Status::InvalidArgument("quorate: one call can release at most " + std::to_string(kPartitionsMax) +
                                 " partitions");
}
Status ValidateCommand(const BreakLock& request) {
  RETURN_IF_ERROR(CheckLockName(request.lock));
  RETURN_IF_ERROR(CheckSize("who", request.actor, 0, kLockTextBytesMax));
  return CheckSize("why", request.reason, 1, kLockTextBytesMax);
}
Status ValidateCommand(const AddGuard& add) {
  RETURN_IF_ERROR(CheckLockName(add.lock));
  return CheckSize("a guarded prefix", add.prefix, 1, kLockNameBytesMax);
}
Status ValidateCommand(const RemoveGuard& remove) {
  RETURN_IF_ERROR(ValidateCommand(AddGuard{remove.lock, remove.prefix}));
  RETURN_IF_ERROR(CheckSize("who", remove.actor, 0, kLockTextBytesMax));
  return CheckSize("why", remove.reason, 0, kLockTextBytesMax);
}

// ---- Plans. Using a lock requires write permission for the key with the same name.

void AddKeyAccesses(const AcquireLock& acquire, KeyAccesses* accesses) {
  accesses->Writes(acquire.lock, {});
  accesses->KeepsSessionKeys(acquire.session);
}
void AddKeyAccesses(const RenewLock& renew, KeyAccesses* accesses) {
  accesses->Writes(renew.ref.lock, {});
  accesses->KeepsSessionKeys(renew.ref.session);
}
void AddKeyAccesses(const ReleaseLock& release, KeyAccesses* accesses) {
  accesses->Writes(release.ref.lock, {});
}
void AddKeyAccesses(const ReleasePartitions& release, KeyAccesses* accesses) {
  accesses->Writes(release.ref.lock, {});
}
void AddKeyAccesses(const AddGuard& add, KeyAccesses* accesses) {
  accesses->Writes(add.lock, {});
  accesses->Guards(add.prefix);
}
void AddKeyAccesses(const RemoveGuard& remove, KeyAccesses* accesses) {
  accesses->Writes(remove.lock, {});
  accesses->Guards(remove.prefix);
}

// ---- Execution

Result<TicketState> Execute(const AcquireLock& acquire, const Execution& run) {
  RETURN_IF_ERROR(ValidateCommand(acquire));
  if (acquire.mode == LockMode::kPartitioned && run.state.level.now() < kPartitionsLevel) return errors::NotCapable();
  if (acquire.ttl_ms == 0 && IsPrivateSession(run.state, acquire.session)) {
    return errors::SessionNotFound(SessionId(static_cast<std::uint64_t>(acquire.session)));
  }
  Locks& locks = run.state.locks;
  if (const Ticket* existing = locks.FindCall(acquire.session, acquire.call)) {
    RETURN_IF_ERROR(CheckTicketUser(*existing, run));
    if (existing->lock == acquire.lock && existing->mode == acquire.mode)
      return TicketState{{}, locks.Info(*existing, run.now_ns())};
    return Status::InvalidArgument("quorate: call " + std::to_string(acquire.call) +
                                   " of this session has asked for another lock or mode");
  }
  if (locks.IsCallUsed(acquire.session, acquire.call) && !QUORATE_BUG(lock_repeat_granted_anew)) {
    return errors::TicketEnded(acquire.lock, "call " + std::to_string(acquire.call) + " of this session is over");
  }
  Result<TicketState> state = locks.Acquire(acquire, run.envelope.principal, run.now_ns());
  run.GrantFreedLocks();
  return state;
}

Result<TicketState> Execute(const RenewLock& renew, const Execution& run) {
  const Result<const Ticket*> ticket = FindOwnTicket(renew.ref, run);
  if (!ticket.ok()) return ticket.status();
  // A ticket on a private session can exist only if it was acquired below kPrivateSessionsLevel.
  if (*ticket == nullptr || IsPrivateSession(run.state, renew.ref.session))
    return errors::TicketUnknown(renew.ref.lock);
  run.state.sessions.Prolong(renew.ref.session, run.now_ns());
  return TicketState{{}, run.state.locks.Info(**ticket, run.now_ns())};
}

Result<LocksChanged> Execute(const ReleaseLock& release, const Execution& run) {
  const Result<const Ticket*> ticket = FindOwnTicket(release.ref, run);
  if (!ticket.ok()) return ticket.status();
  if (*ticket == nullptr) {
    if (IsPrivateSession(run.state, release.ref.session)) return LocksChanged{0};
    run.state.locks.MarkCallUsed(release.ref.session, release.ref.call);  // The acquire may still be in flight.
    return LocksChanged{0};
  }
  run.state.locks.End((*ticket)->id, {});
  run.GrantFreedLocks();
  return LocksChanged{1};
}

Result<LocksChanged> Execute(const ReleasePartitions& release, const Execution& run) {
  RETURN_IF_ERROR(ValidateCommand(release));
  ASSIGN_OR_RETURN(const Ticket* worker, FindOwnTicket(release.ref, run));
  if (worker == nullptr) return LocksChanged{0};

  const LocksChanged released{run.state.locks.GiveBack(*worker, release)};
  run.GrantFreedLocks();
  return released;
}

Result<LocksChanged> Execute(const BreakLock& request, const Execution& run) {
  RETURN_IF_ERROR(ValidateCommand(request));
  Locks& locks = run.state.locks;
  const Locks::Lock* lock = locks.FindLock(request.lock);
  if (lock == nullptr) return LocksChanged{0};
  std::vector<TicketId> broken;
  if (request.ticket == 0) broken.assign(lock->holders.begin(), lock->holders.end());
  if (lock->holders.contains(request.ticket) || lock->waiters.contains(request.ticket)) broken = {request.ticket};
  if (broken.empty()) return LocksChanged{0};
  std::string description = Describe(locks.ticket(broken.front()));
  if (broken.size() > 1) description += " and " + std::to_string(broken.size() - 1) + " more";
  run.state.incidents.Record(LockIncident::Kind::kBroken, request.lock, std::move(description), run.envelope,
                             {request.actor, request.reason});
  const std::string actor = request.actor.empty() ? "an operator" : QuoteName(request.actor);
  const Status reason =
      errors::TicketEnded(request.lock, "it was broken by " + actor + ": " + QuoteName(request.reason));
  for (const TicketId id : broken) locks.End(id, reason);
  run.GrantFreedLocks();
  return LocksChanged{broken.size()};
}

Result<LocksChanged> Execute(const AddGuard& add, const Execution& run) {
  RETURN_IF_ERROR(ValidateCommand(add));
  ASSIGN_OR_RETURN(const bool added, run.state.guards.Add({add.prefix, add.lock}));
  return LocksChanged{added ? 1U : 0U};
}

Result<LocksChanged> Execute(const RemoveGuard& remove, const Execution& run) {
  RETURN_IF_ERROR(ValidateCommand(remove));
  if (!run.state.guards.Remove({remove.prefix, remove.lock})) return LocksChanged{0};
  run.state.incidents.Record(LockIncident::Kind::kUnguarded, remove.lock, "prefix " + QuoteKey(remove.prefix),
                             run.envelope, {remove.actor, remove.reason});
  return LocksChanged{1};
}

Result<LocksChanged> Execute(const ExpireLockWaits&, const Execution& run) {
  const LocksChanged ended{run.state.locks.ExpireWaits(run.now_ns())};
  run.GrantFreedLocks();
  return ended;
}

Result<LocksChanged> Execute(const ResolveDeadlock& end, const Execution& run) {
  std::vector<const Ticket*> cycle;
  for (const TicketId id : end.cycle) {
    const Ticket* ticket = run.state.locks.Find(id);
    const bool expect_waiter = cycle.size() % 2 == 0;
    if (ticket == nullptr || expect_waiter != (ticket->token == 0)) return LocksChanged{0};
    cycle.push_back(ticket);
  }
  if (cycle.empty()) return LocksChanged{0};
  const std::string text = DescribeCycle(cycle);
  run.state.incidents.Record(LockIncident::Kind::kDeadlock, cycle.front()->lock, text, run.envelope);
  run.changes.Add({"lock", "break", cycle.front()->lock, "deadlock"});
  run.state.locks.End(end.cycle.front(), errors::Deadlock(text));
  run.GrantFreedLocks();
  return LocksChanged{1};
}

Status AuthorizeSessionRelease(std::int64_t session, const Execution& run) {
  WriteSet writes;
  for (const Ticket* ticket : run.state.locks.TicketsOfSession(session)) {
    RETURN_IF_ERROR(CheckTicketUser(*ticket, run));
    if (ticket->token != 0) writes.fences.push_back({.lock = ticket->lock, .granted = ticket->token});
    for (const Partition& partition : run.state.locks.partitions().AssignmentOf(*ticket).partitions)
      writes.fences.push_back({.lock = {}, .granted = partition.token});
  }
  if (!run.state.fencing.AppliesTo(run.envelope) || QUORATE_BUG(lock_revocation_unchecked)) return {};
  for (const std::string_view key : run.state.sessions.KeysOf(session)) writes.ranges.emplace_back(key, "");
  return run.state.fencing.Admit(run.envelope, std::move(writes));
}

}  // namespace quorate::coord
