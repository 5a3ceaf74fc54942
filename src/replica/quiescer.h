// Quiescer stops the ticks of an idle group, and restarts them when the group has work again.
//
// Problem: a node can run thousands of groups, and most of them are idle. If all of them ticked and sent heartbeats, an
// idle cluster would waste CPU time and network traffic.
//
// Rule: after `quiesce_after_ticks` without work, the leader quiesces if all of the following hold:
//  - The consensus core agrees. In Raft, every linked member must have the whole log and know that it is committed.
//  - The leader has links to a quorum.
//  - Nothing outside the core needs ticks (QuiescerHost::IsIdle).
//
// The leader then sends Lull to the other members. A follower quiesces if its own core agrees and it is idle. Otherwise
// it replies with Rouse, which wakes the leader. A quiesced replica still handles messages. It wakes on any request,
// and whenever its core produces output, so Quiescer need not understand the messages of each protocol. A follower that
// wakes sends Rouse to its leader, because it expects heartbeats again.
//
// Why it is safe: ticks drive only heartbeats and timeouts. No protocol depends on them for safety, so a mistake here
// can only delay requests or cause an election. Waking restarts the core's timers, so the time spent quiesced does not
// cause an election.
//
// Failure cases:
//  - If a follower's link to its leader goes down, the follower wakes and can start an election.
//  - If the leader's node hangs while the link stays up, a quiesced follower cannot notice. The owner must detect that
//    and call Group::Wake. For spaces, spaces::PeerRouter does so with one heartbeat per pair of nodes.
//  - If the leader loses its links to a quorum, it wakes, so that its quorum check runs. If the peers only go silent,
//    the owner must wake it in the same way.
//  - A member without a link does not keep the group awake. When its link returns, the leader wakes and catches it up.
//  - If a follower misses the Lull, it keeps ticking and times out, which at worst causes an election.
//  - A replica that has neither a leader nor links to a quorum cannot win an election, so it quiesces on its own. It
//    wakes when a link changes. If a peer may reach a quorum, that peer needs the replica's vote, and a quiesced
//    candidate would never yield to it. The owner must then keep the replica awake (GroupOptions::may_sleep).
//
// Runs on the group's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "replica/driver.h"
#include "replica/peer_message.h"

namespace quorate::replica {

class QuiescerHost {
 public:
  virtual ~QuiescerHost() = default;
  virtual const consensus::Leadership& leadership() const = 0;
  virtual const consensus::Membership& membership() const = 0;
  virtual bool IsIdle() const = 0;  // Whether nothing outside the core needs ticks.
  virtual void Send(ReplicaId to, const PeerMessage& message) = 0;
  virtual void OnSleep(bool quiesced) = 0;  // Must stop or restart the ticks.
};

class Quiescer {
 public:
  // If `quiesce_after_ticks` is 0, the group never quiesces.
  Quiescer(ReplicaId self, std::uint64_t quiesce_after_ticks, Driver& driver, QuiescerHost& group)
      : self_(self), quiesce_after_ticks_(quiesce_after_ticks), driver_(driver), group_(group) {}

  bool quiesced() const { return quiesced_; }
  // Resets the idle time. If the replica is quiesced, wakes it and its leader.
  void Wake() {
    idle_ticks_ = 0;
    if (!quiesced_) return;
    Unquiesce();
    WakeLeader();
  }
  // A message from the leader shows that the leader is awake, so the follower wakes without sending Rouse. On a slow
  // link, a Rouse could arrive after the leader has quiesced again and wake it needlessly.
  void OnMessage(ReplicaId from) {
    if (quiesced_ && group_.leadership().leader == from) Unquiesce();
  }

  void OnTicks(std::uint64_t ticks);
  void OnQuiesceRequest(ReplicaId from);  // Handles a Lull.
  void OnLinkChanged(ReplicaId peer);     // Call this before the core learns of the change.
  // Call this for each consensus::Ready. Any output of the core wakes a quiesced replica.
  void OnReady(bool may_quiesce) {
    core_agreed_ = may_quiesce;
    if (quiesced_) Wake();
  }
  // Call this after the driver has processed all of the core's output. It decides a pending attempt to quiesce.
  void AfterPump() {
    if (attempt_ != Attempt::kNone) FinishAttempt();
  }

 private:
  enum class Attempt : std::uint8_t { kNone, kAsLeader, kAsFollower, kIsolated };
  void FinishAttempt();
  void Unquiesce();
  void WakeLeader();
  bool HasLinksToQuorum() const;

  const ReplicaId self_;
  const std::uint64_t quiesce_after_ticks_;
  Driver& driver_;
  QuiescerHost& group_;
  std::uint64_t idle_ticks_ = 0;
  Attempt attempt_ = Attempt::kNone;  // Pending until AfterPump.
  bool core_agreed_ = false;          // `may_quiesce` of the core's latest Ready.
  bool quiesced_ = false;
};

}  // namespace quorate::replica
