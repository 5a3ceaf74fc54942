// Sleep: when a group that has nothing to do stops its ticks, and what makes them go on.
//
// A leader whose linked members have all that it has lulls them and sleeps. A follower that cannot, or wakes, rouses
// it. A member without a leader and without links to a quorum sleeps by itself. Whatever makes the core act wakes it.
//
// Owned by Group. Thread rule: the executor's thread. No protocol's safety depends on ticks (without
// Options::lease_reads), so a mistake here costs time only. That the leader's node has fallen silent a sleeper cannot
// know: its node tells it by Group::Wake.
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
  virtual bool IsIdle() const = 0;  // nothing outside the core waits for a tick
  virtual void Send(ReplicaId to, const PeerMessage& message) = 0;
  virtual void OnSleep(bool quiesced) = 0;
};

class Quiescer {
 public:
  // `after_ticks` without work; 0: never.
  Quiescer(ReplicaId self, std::uint64_t quiesce_after_ticks, Driver& driver, QuiescerHost& group)
      : self_(self), quiesce_after_ticks_(quiesce_after_ticks), driver_(driver), group_(group) {}

  bool quiesced() const { return quiesced_; }
  void Wake() {
    idle_ticks_ = 0;
    if (!quiesced_) return;
    Unquiesce();
    WakeLeader();
  }
  // A leader that speaks is awake. Roused all the same, over a long way it would hear that when it sleeps again.
  void OnMessage(ReplicaId from) {
    if (quiesced_ && group_.leadership().leader == from) Unquiesce();
  }

  void OnTicks(std::uint64_t ticks);
  void OnQuiesceRequest(ReplicaId from);
  void OnLinkChanged(ReplicaId peer);  // before the core hears of it
  void OnReady(bool may_quiesce) {
    core_agreed_ = may_quiesce;
    if (quiesced_) Wake();
  }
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
  Attempt attempt_ = Attempt::kNone;  // in this turn
  bool core_agreed_ = false;          // the core has, with its last word
  bool quiesced_ = false;
};

}  // namespace quorate::replica
