#include "replica/busy_peers.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "consensus/quorum.h"

namespace quorate::replica {

bool BusyPeers::OnTicks(std::uint64_t ticks, const consensus::Leadership& leadership,
                        const consensus::Membership& members) {
  now_ticks_ += ticks;
  if (ticks == 0 || !options_.busy_notices || !leadership.leader) return false;
  return *leadership.leader == options_.core.self ? WaitsForVoters(members) : WaitsForLeader(*leadership.leader);
}

bool BusyPeers::TakeNotices(ReplicaId peer) {
  Peer& state = peers_[peer];
  const std::uint64_t notices = options_.busy_notices(peer);
  if (std::exchange(state.notices, notices) >= notices) return false;
  state.notice_tick = now_ticks_;
  return true;
}

bool BusyPeers::WaitsForLeader(ReplicaId leader) {
  constexpr std::uint64_t kSilenceMaxNs = 10 * kSecond;
  const std::uint64_t silent_ticks = now_ticks_ - peers_[leader].message_tick;
  return TakeNotices(leader) && !leader_resigned_ && silent_ticks > options_.core.heartbeat_ticks &&
         silent_ticks * options_.tick_ns < kSilenceMaxNs;
}

bool BusyPeers::WaitsForVoters(const consensus::Membership& members) {
  bool any_is_busy = false;
  for (const auto* voters : {&members.voters, &members.outgoing}) {
    for (const ReplicaId voter : *voters) any_is_busy |= TakeNotices(voter);
  }
  const auto is_alive = [this](ReplicaId voter) {
    const Peer& state = peers_[voter];
    const std::uint64_t silent_ticks = now_ticks_ - std::max(state.message_tick, state.notice_tick);
    return voter == options_.core.self || silent_ticks <= options_.core.election_ticks ? 1 : 0;
  };
  return any_is_busy && consensus::Agreed<int>(members, is_alive) != 0;
}

}  // namespace quorate::replica
