// LockReader: what this member tells its clients about locks without the log: tokens, lists, and the news that a ticket
// was granted or has ended.
//
// Owned by Machine, and there as long as it, also when a snapshot takes the state's place. Local to a member: all hear
// of every ticket, and the one whose client waits passes it on. Thread rule: the group's executor thread. Who awaits is
// answered from Await, Stop or Pump, never from inside an Apply.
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
  void Rebase(const State& state);
  void OnNotice(LockNotice notice);
  void Pump();

  Result<TokenInfo> CheckToken(const Identity& identity, const TokenQuery& query) const;
  Result<LockList> List(const Identity& identity, const LocksQuery& query) const;
  void Await(const Identity& identity, AwaitTicket query, TicketCallback callback);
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
  std::vector<TicketId> changed_;  // of those that somebody awaits
  // Why tickets have ended lately: who was told "it waits" may ask a moment too late.
  std::map<TicketId, LockNotice> end_notices_;
  std::deque<TicketId> end_notice_order_;
};

}  // namespace quorate::coord
