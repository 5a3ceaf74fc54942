// Locks tracks the holders of each lock and its FIFO queue of waiters. Each holder or waiter is a Ticket, stored as a
// row in Table::kLock. The holder sets and queues are in-memory indexes of those rows.
//
// Lock commands, and commands that end sessions, modify this state on the space's strand.
//
// Invariants between commands:
// 1. A lock is held by one exclusive ticket, by shared tickets, by workers (coord/lock/partitions.h), or by at most as
//    many semaphore tickets as it has permits, which the API calls places.
// 2. Tickets are granted in the order of their ids, and the first waiter is not compatible with the current holders.
// 3. Each grant allocates a new revision as its token. Only shared tickets that are granted together have the same
//    token.
// 4. If one ticket of a lock has the mode kPartitioned, all of its tickets have.
// 5. The session of every ticket exists.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "coord/lock/partitions.h"
#include "coord/lock/rows.h"
#include "coord/lock/types.h"
#include "coord/session/sessions.h"
#include "store/timeline.h"

namespace quorate::coord {

// Returns true if `ticket` may hold the lock together with `holders` other tickets that have the mode of `holder`.
bool IsCompatible(const Ticket& ticket, const Ticket& holder, std::size_t holders);

// Returns true if the holder's own token admits writes to all keys that its lock guards.
inline bool AdmitsAllKeys(const Ticket& holder) {
  return holder.mode == LockMode::kExclusive || holder.mode == LockMode::kSemaphore;
}

class Locks {
 public:
  struct Lock {
    Revision newest_token = 0;
    absl::btree_set<TicketId> holders, waiters;
    std::size_t tickets_with_places = 0;
    std::uint32_t places = 0;  // The capacity or the number of partitions that those tickets requested.
  };
  using ByName = std::map<std::string, Lock, std::less<>>;
  // Identifies a client thread as {thread id, 0}, or as {0, session} if the client sent no thread id.
  using Thread = std::pair<std::uint64_t, std::int64_t>;

  Locks(Tables& tables, store::Timeline& timeline, Sessions& sessions, const LockLimits& limits);

  // ---- Changes. A command must end all affected tickets before it calls GrantPending. This order ensures that
  // no ticket is granted just before it ends.
  //
  // Creates a ticket that holds the lock or waits for it. If the lock is busy and `no_wait` is set, creates no ticket
  // and returns the error in TicketState::end_status. REQUIRES that the request is not a retry: its sequence number
  // within the session, AcquireLock::call, must be unused.
  Result<TicketState> Acquire(const AcquireLock& request, const std::string& user, std::uint64_t now_ns);
  // Ends a ticket. `reason` is OK for a normal release.
  void End(TicketId id, Status reason);
  // Takes the released partitions from `worker`, and returns how many of them it held.
  std::size_t GiveBack(const Ticket& worker, const ReleasePartitions& release);
  // Ends a bounded number of waiters whose deadline has passed, and returns their number.
  std::size_t ExpireWaits(std::uint64_t now_ns);
  void OnSessionEnded(std::int64_t session);
  // Records that an earlier history may have handed out the tokens up to `token`, if this state has ever had a lock.
  void RaiseTokenBound(Revision token);
  void MarkCallUsed(std::int64_t session, std::uint64_t call);
  // Grants waiters and partitions of the locks that have changed. Returns a notice for each affected ticket.
  std::vector<LockNotice> GrantPending(std::uint64_t now_ns);

  // ---- Reads. A returned pointer is valid until the next change, and is null if nothing was found.
  bool IsCallUsed(std::int64_t session, std::uint64_t call) const;
  const Ticket& ticket(TicketId id) const { return tickets_.at(id); }
  const Ticket* Find(TicketId id) const;
  const Ticket* FindCall(std::int64_t session, std::uint64_t call) const;
  const Ticket* FindHolder(Revision token) const;  // For the token of a partition, returns its worker.
  const Lock* FindLock(std::string_view name) const;
  const Ticket* NewestHolder(std::string_view name) const;
  Revision NewestToken(std::string_view name) const;  // For an evicted or unknown lock, returns an upper bound.
  std::vector<const Ticket*> TicketsOfSession(std::int64_t session) const;
  TicketInfo Info(const Ticket& ticket, std::uint64_t now_ns) const;
  const Partitions& partitions() const { return partitions_; }
  const ByName& all() const { return locks_; }  // Includes free locks.
  bool HasExpiredWait(std::uint64_t now_ns) const {
    return !wait_deadlines_.empty() && wait_deadlines_.begin()->first <= now_ns;
  }

  static Thread ThreadOf(const Ticket& ticket) { return {ticket.thread, ticket.thread == 0 ? ticket.session : 0}; }
  const absl::btree_set<std::pair<Revision, TicketId>>& holding() const { return holding_; }
  const absl::btree_set<std::pair<Thread, TicketId>>& waiting() const { return waiting_; }

 private:
  void Load();
  Status CheckMode(const Ticket& new_ticket, const Lock* lock) const;
  Status CheckCapacity(const Ticket& new_ticket, const Lock* lock) const;
  bool CanGrant(const Ticket& candidate, const Lock& lock) const;
  Status CheckWaiterNotExpired(const Ticket& waiter, std::uint64_t now_ns) const;
  void GrantWaiters(const std::string& name, std::uint64_t now_ns);
  Revision NextToken(const std::string& name);
  void Index(const Ticket& ticket);
  void Unindex(const Ticket& ticket);
  void EvictFreeLocks();

  store::Timeline& timeline_;
  Sessions& sessions_;
  const LockLimits limits_;
  LockRows<LockRow::kMaxEvictedToken, Revision> max_evicted_token_row_;
  LockRows<LockRow::kLock, Revision> lock_rows_;
  LockRows<LockRow::kCalls, UsedCalls> call_rows_;
  LockRows<LockRow::kTicket, Ticket> ticket_rows_;

  Revision max_evicted_token_ = 0;
  ByName locks_;
  absl::btree_map<std::int64_t, UsedCalls> calls_;
  std::map<TicketId, Ticket> tickets_;
  Partitions partitions_;
  std::size_t partition_count_ = 0;  // Includes the locks whose workers still wait.

  absl::btree_set<std::tuple<std::int64_t, std::uint64_t, TicketId>> by_session_;  // {session, call, ticket}
  absl::btree_set<std::pair<Revision, TicketId>> holding_;                         // Ordered by token.
  absl::btree_set<std::pair<Thread, TicketId>> waiting_;
  absl::btree_set<std::pair<std::uint64_t, TicketId>> wait_deadlines_;  // Waiters, ordered by deadline.
  absl::btree_map<Revision, ByName::iterator> free_locks_;              // Keyed by newest token.

  // The state of the command that is being applied.
  absl::btree_set<std::string> locks_to_grant_;  // Locks that have lost a ticket, or whose workers have changed.
  std::vector<LockNotice> notices_;
};

}  // namespace quorate::coord
