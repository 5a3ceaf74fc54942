// BusyPeers decides when a replica restarts its election timers because a peer is silent but probably alive.
//
// A node whose event loop is in a long step sends no heartbeat, but it sends busy notices (GroupOptions::busy_notices).
// A notice says nothing about any one group, so each role needs a further condition:
//  - A follower waits for a busy leader until that replica says that it no longer leads, and for at most 10 s of
//    silence, because the leader may be in an endless loop.
//  - A leader waits for busy voters only while a quorum has answered or sent a notice within an election timeout.
//
// A paused process sends nothing at all. With GroupOptions::pause_tolerance_ns, a peer whose link is up is treated as
// busy until it has been silent for that long. The links of a process that has ended go down, so it is replaced as
// early as without a tolerance. A longer election timeout would not do, because it also slows down the first election
// and every repeated one.
//
// Runs on the group's executor.
#pragma once

#include <cstdint>
#include <map>

#include "consensus/core.h"
#include "replica/group.h"

namespace quorate::replica {

class BusyPeers {
 public:
  explicit BusyPeers(const GroupOptions& options) : options_(options) {}

  void OnMessage(ReplicaId peer) { peers_[peer].message_tick = now_ticks_; }
  void SetLinked(ReplicaId peer, bool linked) { peers_[peer].linked = linked; }
  void OnLeaderResigned() { leader_resigned_ = true; }
  void OnNewLeadership() { leader_resigned_ = false; }
  // Returns whether the core's timers must be restarted before the core receives these ticks.
  bool OnTicks(std::uint64_t ticks, const consensus::Leadership& leadership, const consensus::Membership& members);

 private:
  struct Peer {
    std::uint64_t message_tick = 0;
    std::uint64_t notice_tick = 0;
    std::uint64_t notices = 0;
    bool linked = false;
  };

  bool TakeNotices(ReplicaId peer);  // Returns whether there were new notices.
  bool WaitsForLeader(ReplicaId leader);
  bool WaitsForVoters(const consensus::Membership& members);
  bool AnswersPromptly(ReplicaId peer);
  bool MayBePaused(ReplicaId peer);
  bool WaitsForPausedPeers(ReplicaId leader, const consensus::Membership& members);

  const GroupOptions& options_;
  std::map<ReplicaId, Peer> peers_;
  std::uint64_t now_ticks_ = 0;
  bool leader_resigned_ = false;
};

}  // namespace quorate::replica
