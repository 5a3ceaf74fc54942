// LockReader serves the lock queries that do not go through the log: token checks, listings, and waits for a ticket to
// be granted or to end.
//
// Its state is local to one replica. Every replica sees every ticket change, and the replica that has a waiting client
// notifies that client. Machine keeps one LockReader for its whole lifetime, so waits survive the installation of a
// snapshot.
//
// It runs on the space's strand. Callbacks run inside Await, CancelAwait or Pump, and never while an entry is being
// applied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "coord/auth/types.h"
#include "coord/lock/types.h"

namespace quorate::coord {

struct State;

class LockReader {
 public:
  using TicketCallback = std::function<void(Result<TicketState>)>;

  explicit LockReader(const State& state) : state_(&state) {}
  // Switches to the state of a newly installed snapshot. The next Pump checks every awaited ticket again.
  void Rebase(const State& state);
  // Records that a command has changed a ticket.
  void OnNotice(LockNotice notice);
  // Runs the callbacks of the awaited tickets that have changed.
  void Pump();

  Result<TokenInfo> CheckToken(const Identity& identity, const TokenQuery& query) const;
  Result<LockList> List(const Identity& identity, const LocksQuery& query) const;
  // Calls `callback` once, when the event that AwaitTicket describes has happened. If that is already the case, or on
  // an error, `callback` runs before Await returns.
  void Await(const Identity& identity, AwaitTicket query, TicketCallback callback);
  // Completes the matching Await with CANCELLED if it is still pending.
  void CancelAwait(const CancelAwaitTicket& stop);

  std::size_t listeners() const { return listeners_.size(); }
  std::size_t holders() const;
  std::size_t waiters() const;

 private:
  struct Listener {
    AwaitTicket query;
    TicketCallback callback;
  };

  std::optional<TicketState> FindUpdate(const AwaitTicket& query) const;
  void TrimEndNotices();
  void ListPage(const Identity& identity, const LocksQuery& query, LockList* list) const;
  LockInfo MakeLockInfo(std::string_view name, std::size_t tickets_max) const;

  const State* state_;
  std::multimap<std::pair<TicketId, std::uint64_t>, Listener> listeners_;
  std::vector<TicketId> changed_;  // Awaited tickets that have changed since the last Pump.
  // The reasons why recent tickets ended. A client's Await may arrive just after its ticket has ended.
  std::map<TicketId, LockNotice> end_notices_;
  std::deque<TicketId> end_notice_order_;
};

}  // namespace quorate::coord
