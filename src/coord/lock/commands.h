// Declares the rules, encoding, plans and execution of the commands for locks and guards (coord/command_families.h).
#pragma once

#include <cstdint>
#include <tuple>

#include "base/result.h"
#include "coord/command_kind.h"
#include "coord/lock/types.h"

namespace quorate::coord {

struct Execution;
class KeyAccesses;

// These commands do not count toward the storage quota. Locks have their own limits, and a client may need a lock in
// order to free space.
using LockKinds = Kinds<
    Kind<AcquireLock, TicketState,
         KindRules{.number = 40,
                   .auth_rule = AuthRule::kKeyPermission,
                   .level = kLocksLevel,
                   .blocked_by_corrupt_alarm = true}>,
    Kind<RenewLock, TicketState, KindRules{.number = 41, .auth_rule = AuthRule::kKeyPermission, .level = kLocksLevel}>,
    Kind<ReleaseLock, LocksChanged,
         KindRules{.number = 42, .auth_rule = AuthRule::kKeyPermission, .level = kLocksLevel}>,
    Kind<BreakLock, LocksChanged, KindRules{.number = 43, .auth_rule = AuthRule::kAdmin, .level = kLocksLevel}>,
    Kind<AddGuard, LocksChanged, KindRules{.number = 44, .auth_rule = AuthRule::kKeyPermission, .level = kLocksLevel}>,
    Kind<RemoveGuard, LocksChanged,
         KindRules{.number = 45, .auth_rule = AuthRule::kKeyPermission, .level = kLocksLevel}>,
    Kind<ExpireLockWaits, LocksChanged,
         KindRules{.number = 46, .auth_rule = AuthRule::kInternal, .level = kLocksLevel}>,
    Kind<ResolveDeadlock, LocksChanged,
         KindRules{.number = 47, .auth_rule = AuthRule::kInternal, .level = kLocksLevel}>,
    Kind<ReleasePartitions, LocksChanged,
         KindRules{.number = 48, .auth_rule = AuthRule::kKeyPermission, .level = kPartitionsLevel}>>;

template <>
inline constexpr auto kFields<AcquireLock> = std::tuple(
    &AcquireLock::lock, &AcquireLock::owner, &AcquireLock::session, &AcquireLock::ttl_ms, &AcquireLock::call,
    &AcquireLock::thread, &AcquireLock::mode, &AcquireLock::places, &AcquireLock::no_wait, &AcquireLock::wait_ms);
template <>
inline constexpr auto kFields<TicketRef> =
    std::tuple(&TicketRef::lock, &TicketRef::session, &TicketRef::ticket, &TicketRef::call);
template <>
inline constexpr auto kFields<RenewLock> = std::tuple(&RenewLock::ref);
template <>
inline constexpr auto kFields<ReleaseLock> = std::tuple(&ReleaseLock::ref);
template <>
inline constexpr auto kFields<ReleasePartitions> = std::tuple(
    &ReleasePartitions::ref, &ReleasePartitions::tokens, &ReleasePartitions::leaving, &ReleasePartitions::after_token);
template <>
inline constexpr auto kFields<BreakLock> =
    std::tuple(&BreakLock::lock, &BreakLock::ticket, &BreakLock::actor, &BreakLock::reason);
template <>
inline constexpr auto kFields<AddGuard> = std::tuple(&AddGuard::lock, &AddGuard::prefix);
template <>
inline constexpr auto kFields<RemoveGuard> =
    std::tuple(&RemoveGuard::lock, &RemoveGuard::prefix, &RemoveGuard::actor, &RemoveGuard::reason);
template <>
inline constexpr auto kFields<ResolveDeadlock> = std::tuple(&ResolveDeadlock::cycle);

// Runs the checks that need no state. Frontends call it to keep invalid commands out of the log, and Execute repeats
// the checks.
Status ValidateCommand(const AcquireLock& acquire);
Status ValidateCommand(const RenewLock& renew);
Status ValidateCommand(const ReleaseLock& release);
Status ValidateCommand(const ReleasePartitions& release);
Status ValidateCommand(const BreakLock& request);
Status ValidateCommand(const AddGuard& add);
Status ValidateCommand(const RemoveGuard& remove);

void AddKeyAccesses(const AcquireLock& acquire, KeyAccesses* accesses);
void AddKeyAccesses(const RenewLock& renew, KeyAccesses* accesses);
void AddKeyAccesses(const ReleaseLock& release, KeyAccesses* accesses);
void AddKeyAccesses(const ReleasePartitions& release, KeyAccesses* accesses);
void AddKeyAccesses(const AddGuard& add, KeyAccesses* accesses);
void AddKeyAccesses(const RemoveGuard& remove, KeyAccesses* accesses);

Result<TicketState> Execute(const AcquireLock& acquire, const Execution& run);
Result<TicketState> Execute(const RenewLock& renew, const Execution& run);
Result<LocksChanged> Execute(const ReleaseLock& release, const Execution& run);
Result<LocksChanged> Execute(const ReleasePartitions& release, const Execution& run);
Result<LocksChanged> Execute(const BreakLock& request, const Execution& run);
Result<LocksChanged> Execute(const AddGuard& add, const Execution& run);
Result<LocksChanged> Execute(const RemoveGuard& remove, const Execution& run);
Result<LocksChanged> Execute(const ExpireLockWaits& end, const Execution& run);
Result<LocksChanged> Execute(const ResolveDeadlock& end, const Execution& run);

// Checks that the caller may revoke or close `session`, which releases its tickets and deletes its keys. The tokens
// that the session holds count as presented. If the result is OK, the command must end the session, because a forced
// write may already have been recorded as an incident.
Status AuthorizeSessionRelease(std::int64_t session, const Execution& run);

}  // namespace quorate::coord
