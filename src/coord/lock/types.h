// Defines the commands, queries and responses of locks, independent of any wire format. docs/guide/locks.md describes
// their guarantees. The comment after a command or query names its response type.
//
// A ticket represents one acquisition of a lock, from entering the queue until the release. It belongs to a session (a
// lease or a native session) and ends with that session. All types are plain values and may be used on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::coord {

inline constexpr std::uint32_t kLocksLevel = 6;
inline constexpr std::uint32_t kPartitionsLevel = 13;

inline constexpr std::size_t kLockNameBytesMax = 512;    // Also limits a guarded prefix.
inline constexpr std::size_t kLockTextBytesMax = 256;    // Limits an owner, an actor and a reason.
inline constexpr std::uint32_t kPartitionsMax = 16'384;  // Per lock. One command may have to move all of them.

// Apply enforces these limits, so they must be equal on all replicas. Only tests change them.
struct LockLimits {
  std::size_t waiters = 100'000;  // Per lock.
  std::size_t tickets = 250'000;
  std::size_t partitions = 250'000;
  std::size_t guards = 10'000;
  std::size_t free_locks = 10'000;  // The number of free locks whose newest token is remembered.
  std::size_t incidents = 250;      // Per kind.
};

// The holders of a lock in mode kPartitioned are workers, which share its partitions (coord/lock/partitions.h).
enum class LockMode : std::uint8_t { kExclusive = 0, kShared = 1, kSemaphore = 2, kPartitioned = 3 };
using TicketId = std::uint64_t;  // Increases in log order. Never 0.

struct Ticket {
  TicketId id = 0;
  std::string lock, owner, user;
  std::int64_t session = 0;
  bool owns_session = false;  // The session was opened for this ticket, and ends with it.
  std::uint64_t call = 0;
  std::uint64_t thread = 0;
  LockMode mode = LockMode::kExclusive;
  std::uint32_t places = 0;
  std::uint64_t since_ns = 0;       // Cluster time of the grant, or of the request while the ticket waits.
  std::uint64_t wait_until_ns = 0;  // Zero if the ticket holds the lock or waits without a deadline.
  Revision token = 0;               // Zero while the ticket waits.
};
struct Partition {
  std::uint32_t number = 0;
  Revision token = 0;
  friend bool operator==(const Partition&, const Partition&) = default;
};
// The partitions of one worker.
struct Assignment {
  std::vector<Partition> partitions;  // In the order of their tokens.
  Revision stop_from = 0;             // If nonzero, the worker must give back its partitions from this token on.
};
struct TicketInfo : Ticket {
  std::uint64_t age_ms = 0, ttl_ms = 0, ttl_left_ms = 0, wait_left_ms = 0;
  Assignment assignment = {};  // Only in lists, and for an AwaitTicket that has a cursor.
};
struct TicketState {
  Status end_status;  // OK while the ticket waits or holds the lock.
  TicketInfo ticket;
};

// Reports that a command has granted a waiting ticket, changed a worker's assignment, or ended a ticket.
struct LockNotice {
  TicketId ticket = 0;
  std::string lock;
  Status end_status;  // OK if the ticket was granted or released normally.
};

// ---- Commands

struct AcquireLock {  // TicketState
  std::string lock, owner;
  std::int64_t session = 0;
  std::uint64_t ttl_ms = 0;  // If nonzero, the command opens `session` with this TTL, for this ticket alone.
  std::uint64_t call = 0;    // Identifies retries of this request within the session. Zero disables that.
  std::uint64_t thread = 0;  // Identifies the client thread for deadlock detection (coord/lock/deadlocks.h).
  LockMode mode = LockMode::kExclusive;
  std::uint32_t places = 0;  // The capacity of a semaphore, or the number of partitions. Otherwise zero.
  bool no_wait = false;
  std::uint64_t wait_ms = 0;  // Zero means no limit.
};
struct TicketRef {
  std::string lock;
  std::int64_t session = 0;
  TicketId ticket = 0;
  std::uint64_t call = 0;  // Identifies the ticket if `ticket` is 0.
};
struct RenewLock {  // TicketState
  TicketRef ref;
};
struct ReleaseLock {
  TicketRef ref;
};
struct ReleasePartitions {
  TicketRef ref;
  std::vector<Revision> tokens;
  bool leaving = false;      // The worker wants no further partitions.
  Revision after_token = 0;  // A leaving worker also gives back all higher tokens, of which it has not heard.
};
struct BreakLock {
  std::string lock;
  TicketId ticket = 0;  // Zero means all holders.
  std::string actor, reason;
};
struct AddGuard {
  std::string lock, prefix;
};
struct RemoveGuard {
  std::string lock, prefix, actor, reason;
};
struct ExpireLockWaits {};  // Proposed by the leader when a waiter's deadline has passed.
// Ends the first ticket of `cycle`. The cycle alternates between a waiter and the holder that blocks it, and each
// holder is followed by a waiter of the same thread. If a ticket has ended or been granted in the meantime, the command
// does nothing.
struct ResolveDeadlock {
  std::vector<TicketId> cycle;
};
struct LocksChanged {
  std::uint64_t count = 0;  // The number of tickets, partitions or guards that changed.
};

// ---- Queries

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
  std::string lock;  // If empty, lists all locks that start with `prefix` and are held or have a guard.
  std::string prefix, after;
  std::size_t locks_max = 0;
  std::size_t tickets_max = 0;  // Per lock. Applies to the holders and to the waiters separately.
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

// What a worker has been told about its assignment.
struct AssignmentCursor {
  Revision newest_token = 0;
  Revision stop_from = 0;
};
// Is answered when the ticket ends or, if `notify_on_grant` is set, is granted. With a cursor, it is also answered when
// the worker has more to start or to stop, and the answer lists only the new partitions. The wait has no timeout.
struct AwaitTicket {  // TicketState
  std::string lock;
  TicketId ticket = 0;
  bool notify_on_grant = false;
  std::uint64_t listener = 0;  // Chosen by the caller, to identify this query in CancelAwaitTicket.
  std::optional<AssignmentCursor> cursor = std::nullopt;
};
// Completes the matching AwaitTicket with CANCELLED if it is still pending.
struct CancelAwaitTicket {  // std::monostate
  TicketId ticket = 0;
  std::uint64_t listener = 0;
};

}  // namespace quorate::coord
