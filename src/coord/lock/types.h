// Commands, questions and answers about locks, free of any wire format. docs/guide/locks.md has what they promise.
//
// A ticket is one acquire, from its place in the queue to its release. It belongs to a session (a lease or a native
// one) and ends with it. Plain values, no thread rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::coord {

inline constexpr std::uint32_t kLocksLevel = 6;

inline constexpr std::size_t kLockNameBytesMax = 512;  // and of a guarded prefix
inline constexpr std::size_t kLockTextBytesMax = 256;  // owner, who, why

// Apply judges by them, so they are the same on all members: others than these in tests only.
struct LockLimits {
  std::size_t waiters = 100'000;  // of one lock
  std::size_t tickets = 250'000;
  std::size_t guards = 10'000;
  std::size_t free_locks = 10'000;  // whose newest token is remembered
  std::size_t incidents = 250;      // of each kind
};

enum class LockMode : std::uint8_t { kExclusive = 0, kShared = 1, kSemaphore = 2 };
using TicketId = std::uint64_t;  // rises in the order of the log; never 0

struct Ticket {
  TicketId id = 0;
  std::string lock, owner, user;
  std::int64_t session = 0;
  bool owns_session = false;  // which was opened for it, and ends with it
  std::uint64_t call = 0;
  std::uint64_t thread = 0;
  LockMode mode = LockMode::kExclusive;
  std::uint32_t places = 0;
  std::uint64_t since_ns = 0;       // cluster time of the grant; before that, of the request
  std::uint64_t wait_until_ns = 0;  // 0: it holds, or waits without a limit
  Revision token = 0;               // 0: it waits
};
struct TicketInfo : Ticket {
  std::uint64_t age_ms = 0, ttl_ms = 0, ttl_left_ms = 0, wait_left_ms = 0;
};
struct TicketState {
  Status end_status;  // ok: it waits or holds
  TicketInfo ticket;
};

// A command has granted a ticket that waited, or ended one.
struct LockNotice {
  TicketId ticket = 0;
  std::string lock;
  Status end_status;  // ok: granted, or released
};

// ---- commands

struct AcquireLock {  // TicketState
  std::string lock, owner;
  std::int64_t session = 0;
  std::uint64_t ttl_ms = 0;  // not 0: the session is opened now, for this ticket alone
  std::uint64_t call = 0;    // by which a repeat is known in its session; 0: there are none
  std::uint64_t thread = 0;  // coord/lock/deadlocks.h
  LockMode mode = LockMode::kExclusive;
  std::uint32_t places = 0;
  bool no_wait = false;
  std::uint64_t wait_ms = 0;  // 0: no limit
};
struct TicketRef {
  std::string lock;
  std::int64_t session = 0;
  TicketId ticket = 0;
  std::uint64_t call = 0;  // where the ticket is not known
};
struct RenewLock {  // TicketState
  TicketRef ref;
};
struct ReleaseLock {
  TicketRef ref;
};
struct BreakLock {
  std::string lock;
  TicketId ticket = 0;  // 0: all holders
  std::string actor, reason;
};
struct AddGuard {
  std::string lock, prefix;
};
struct RemoveGuard {
  std::string lock, prefix, actor, reason;
};
struct ExpireLockWaits {};  // the leader's timer found some past their limit
// A waiter, the holder that it waits for, the waiter of that one's thread, and so on round. The first one ends, if all
// are still what they were.
struct ResolveDeadlock {
  std::vector<TicketId> cycle;
};
struct LocksChanged {
  std::uint64_t count = 0;  // of tickets, or guards
};

// ---- questions

struct TokenQuery {  // TokenInfo
  std::string lock;
  Revision token = 0;
};
struct TokenInfo {
  bool holds = false;
  bool may_write = false;
  Revision newest_token = 0;
};

struct LockIncident {
  enum class Kind : std::uint8_t { kBroken = 1, kForcedWrite = 2, kKeysExpired = 3, kUnguarded = 4, kDeadlock = 5 };
  Kind kind = Kind::kBroken;
  std::string lock, description, actor, reason, user;
  std::int64_t wall_time_ns = 0;
};

struct LocksQuery {  // LockList
  std::string lock;  // empty: all that are held or guard something, and begin with `prefix`
  std::string prefix, after;
  std::size_t locks_max = 0;
  std::size_t tickets_max = 0;  // of a lock's holders, and of its waiters
  bool incidents = false;
};
struct LockInfo {
  std::string name;
  Revision newest_token = 0;
  std::size_t holder_count = 0, waiter_count = 0;
  std::vector<TicketInfo> holders, waiters;
  std::vector<std::string> guards;
};
struct LockList {
  std::vector<LockInfo> locks;
  bool more = false;
  std::vector<LockIncident> incidents;
};

// Answered when the ticket has ended, or was granted if that is asked for; however long that takes.
struct AwaitTicket {  // TicketState
  std::string lock;
  TicketId ticket = 0;
  bool notify_on_grant = false;
  std::uint64_t listener = 0;  // drawn by who asks
};
// That question is answered CANCELLED, if it is still open.
struct CancelAwaitTicket {  // std::monostate
  TicketId ticket = 0;
  std::uint64_t listener = 0;
};

}  // namespace quorate::coord
