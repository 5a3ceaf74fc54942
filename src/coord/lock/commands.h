// The commands of locks and guards: their rules, encoding, plans and execution (coord/families.h).
#pragma once

#include <cstdint>
#include <tuple>

#include "base/result.h"
#include "coord/kind.h"
#include "coord/lock/types.h"

namespace quorate::coord {

struct Execution;
class Touches;

// None adds bytes that a quota counts: they have limits of their own, and who is to make room may need a lock for it.
using LockKinds = Kinds<
    Kind<AcquireLock, TicketState,
         KindRules{.number = 40, .caller = Caller::kToucher, .level = kLocksLevel, .needs_agreeing_members = true}>,
    Kind<RenewLock, TicketState, KindRules{.number = 41, .caller = Caller::kToucher, .level = kLocksLevel}>,
    Kind<ReleaseLock, LocksChanged, KindRules{.number = 42, .caller = Caller::kToucher, .level = kLocksLevel}>,
    Kind<BreakLock, LocksChanged, KindRules{.number = 43, .caller = Caller::kAdmin, .level = kLocksLevel}>,
    Kind<AddGuard, LocksChanged, KindRules{.number = 44, .caller = Caller::kToucher, .level = kLocksLevel}>,
    Kind<RemoveGuard, LocksChanged, KindRules{.number = 45, .caller = Caller::kToucher, .level = kLocksLevel}>,
    Kind<EndWaits, LocksChanged, KindRules{.number = 46, .caller = Caller::kServer, .level = kLocksLevel}>,
    Kind<EndDeadlock, LocksChanged, KindRules{.number = 47, .caller = Caller::kServer, .level = kLocksLevel}>>;

template <>
inline constexpr auto kFields<AcquireLock> = std::tuple(
    &AcquireLock::lock, &AcquireLock::owner, &AcquireLock::session, &AcquireLock::ttl_ms, &AcquireLock::call,
    &AcquireLock::thread, &AcquireLock::mode, &AcquireLock::places, &AcquireLock::no_wait, &AcquireLock::wait_ms);
template <>
inline constexpr auto kFields<TicketName> =
    std::tuple(&TicketName::lock, &TicketName::session, &TicketName::ticket, &TicketName::call);
template <>
inline constexpr auto kFields<RenewLock> = std::tuple(&RenewLock::of);
template <>
inline constexpr auto kFields<ReleaseLock> = std::tuple(&ReleaseLock::of);
template <>
inline constexpr auto kFields<BreakLock> =
    std::tuple(&BreakLock::lock, &BreakLock::ticket, &BreakLock::who, &BreakLock::why);
template <>
inline constexpr auto kFields<AddGuard> = std::tuple(&AddGuard::lock, &AddGuard::prefix);
template <>
inline constexpr auto kFields<RemoveGuard> =
    std::tuple(&RemoveGuard::lock, &RemoveGuard::prefix, &RemoveGuard::who, &RemoveGuard::why);
template <>
inline constexpr auto kFields<EndDeadlock> = std::tuple(&EndDeadlock::cycle);

// What is wrong with a command in any state. Frontends ask, so that it does not reach the log; Execute asks again.
Status CheckForm(const AcquireLock& acquire);
Status CheckForm(const RenewLock& renew);
Status CheckForm(const ReleaseLock& release);
Status CheckForm(const BreakLock& request);
Status CheckForm(const AddGuard& add);
Status CheckForm(const RemoveGuard& remove);

void AddTouches(const AcquireLock& acquire, Touches* touches);
void AddTouches(const RenewLock& renew, Touches* touches);
void AddTouches(const ReleaseLock& release, Touches* touches);
void AddTouches(const AddGuard& add, Touches* touches);
void AddTouches(const RemoveGuard& remove, Touches* touches);

Result<TicketState> Execute(const AcquireLock& acquire, const Execution& run);
Result<TicketState> Execute(const RenewLock& renew, const Execution& run);
Result<LocksChanged> Execute(const ReleaseLock& release, const Execution& run);
Result<LocksChanged> Execute(const BreakLock& request, const Execution& run);
Result<LocksChanged> Execute(const AddGuard& add, const Execution& run);
Result<LocksChanged> Execute(const RemoveGuard& remove, const Execution& run);
Result<LocksChanged> Execute(const EndWaits& end, const Execution& run);
Result<LocksChanged> Execute(const EndDeadlock& end, const Execution& run);

// Who ends a session by a call releases its tickets and deletes its keys. Ok: the command must now do so.
Status AdmitEndOfSession(std::int64_t session, const Execution& run);

}  // namespace quorate::coord
