// Locks: who holds which lock, and who waits for it in which order.
//
// Owned by State; changed by the commands of this folder and by those that end sessions. Thread rule: the owner's
// thread. Tickets are rows of kLock; holders and queues are views of them.
//
// Invariants, between commands:
//  1. The holders of a lock are one exclusive ticket, or shared ones, or at most so many as a semaphore has places.
//  2. Grants follow the tickets' order, and the first who waits does not fit beside the holders.
//  3. A token is a revision taken for that grant alone; only readers who are granted together share one.
//  4. Every ticket's session exists.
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
#include "coord/lock/rows.h"
#include "coord/lock/types.h"
#include "coord/session/sessions.h"
#include "store/timeline.h"

namespace quorate::coord {

// Whether `ticket` may hold beside so many holders, which are all like `holder`.
bool IsCompatible(const Ticket& ticket, const Ticket& holder, std::size_t holders);

class Locks {
 public:
  struct Lock {
    Revision newest_token = 0;  // token
    absl::btree_set<TicketId> holders, waiters;
    std::size_t semaphore_tickets = 0;
    std::uint32_t places = 0;  // that those name
  };
  using ByName = std::map<std::string, Lock, std::less<>>;
  using Thread = std::pair<std::uint64_t, std::int64_t>;  // its number, or else its session

  Locks(Tables& tables, store::Timeline& timeline, Sessions& sessions, const LockLimits& limits);

  // ---- changes. A command first ends all that it ends, then calls Grant: nobody is granted who is about to end.
  // REQUIRES a call that is not used.
  Result<TicketState> Acquire(const AcquireLock& request, const std::string& user, std::uint64_t now_ns);
  void End(TicketId id, Status reason);
  std::size_t ExpireWaits(std::uint64_t now_ns);  // a bounded number of those that are over
  void OnSessionEnded(std::int64_t session);
  void MarkCallUsed(std::int64_t session, std::uint64_t call);
  std::vector<LockNotice> GrantPending(std::uint64_t now_ns);

  // ---- reads; pointers hold until the next change, null: there is none
  bool IsCallUsed(std::int64_t session, std::uint64_t call) const;
  const Ticket& ticket(TicketId id) const { return tickets_.at(id); }
  const Ticket* Find(TicketId id) const;
  const Ticket* FindCall(std::int64_t session, std::uint64_t call) const;
  const Ticket* FindHolder(Revision token) const;
  const Lock* FindLock(std::string_view name) const;
  const Ticket* NewestHolder(std::string_view name) const;
  Revision NewestToken(std::string_view name) const;  // of a forgotten lock, an upper bound
  std::vector<const Ticket*> TicketsOfSession(std::int64_t session) const;
  TicketInfo Info(const Ticket& ticket, std::uint64_t now_ns) const;
  const ByName& all() const { return locks_; }  // free ones, too
  bool HasExpiredWait(std::uint64_t now_ns) const {
    return !wait_deadlines_.empty() && wait_deadlines_.begin()->first <= now_ns;
  }

  static Thread ThreadOf(const Ticket& ticket) { return {ticket.thread, ticket.thread == 0 ? ticket.session : 0}; }
  const absl::btree_set<std::pair<Revision, TicketId>>& holding() const { return holding_; }
  const absl::btree_set<std::pair<Thread, TicketId>>& waiting() const { return waiting_; }

 private:
  void Load();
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

  absl::btree_set<std::tuple<std::int64_t, std::uint64_t, TicketId>> by_session_;  // and call
  absl::btree_set<std::pair<Revision, TicketId>> holding_;                         // by token
  absl::btree_set<std::pair<Thread, TicketId>> waiting_;
  absl::btree_set<std::pair<std::uint64_t, TicketId>> wait_deadlines_;  // waiters, by the end of their wait
  absl::btree_map<Revision, ByName::iterator> free_locks_;              // by newest token

  // Of the command that runs.
  absl::btree_set<std::string> locks_to_grant_;  // locks that a ticket has left
  std::vector<LockNotice> notices_;
};

}  // namespace quorate::coord
