// BusyPeers decides when a replica restarts its election timers because a peer is silent but known to be alive.
//
// A node whose event loop is in a long step sends no heartbeat, but it sends busy notices (GroupOptions::busy_notices).
// A notice says nothing about any one group, so each role needs a further condition:
//  - A follower waits for a busy leader until that replica says that it no longer leads, and for at most 10 s of
//    silence, because the leader may be in an endless loop.
//  - A leader waits for busy voters only while a quorum has answered or sent a notice within an election timeout.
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
  void OnLeaderResigned() { leader_resigned_ = true; }
  void OnNewLeadership() { leader_resigned_ = false; }
  // Returns whether the core's timers must be restarted before the core receives these ticks.
  bool OnTicks(std::uint64_t ticks, const consensus::Leadership& leadership, const consensus::Membership& members);

 private:
  struct Peer {
    std::uint64_t message_tick = 0;
    std::uint64_t notice_tick = 0;
    std::uint64_t notices = 0;
  };

  bool TakeNotices(ReplicaId peer);  // Returns whether there were new notices.
  bool WaitsForLeader(ReplicaId leader);
  bool WaitsForVoters(const consensus::Membership& members);

  const GroupOptions& options_;
  std::map<ReplicaId, Peer> peers_;
  std::uint64_t now_ticks_ = 0;
  bool leader_resigned_ = false;
};

}  // namespace quorate::replica
