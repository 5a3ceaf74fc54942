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
  const ReplicaId leader = *leadership.leader;
  if (leader == options_.core.self ? WaitsForVoters(members) : WaitsForLeader(leader)) return true;
  return options_.pause_tolerance_ns != 0 && leadership.established && WaitsForPausedPeers(leader, members);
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

// Restarting the timers costs messages, so it begins only halfway to the election timeout.
bool BusyPeers::AnswersPromptly(ReplicaId peer) {
  return peer == options_.core.self || 2 * (now_ticks_ - peers_[peer].message_tick) <= options_.core.election_ticks;
}

bool BusyPeers::MayBePaused(ReplicaId peer) {
  const Peer& state = peers_[peer];
  return state.linked && (now_ticks_ - state.message_tick) * options_.tick_ns < options_.pause_tolerance_ns;
}

bool BusyPeers::WaitsForPausedPeers(ReplicaId leader, const consensus::Membership& members) {
  if (leader != options_.core.self) return !leader_resigned_ && !AnswersPromptly(leader) && MayBePaused(leader);
  const auto answers = [this](ReplicaId voter) { return AnswersPromptly(voter) ? 1 : 0; };
  const auto may_answer = [this](ReplicaId voter) { return AnswersPromptly(voter) || MayBePaused(voter) ? 1 : 0; };
  return consensus::Agreed<int>(members, answers) == 0 && consensus::Agreed<int>(members, may_answer) != 0;
}

}  // namespace quorate::replica
