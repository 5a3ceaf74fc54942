// Driver: turns a core's Ready values into actions. The one place where the order of writing, sending, applying and
// answering stands.
//
// Owned by Group. Thread rule: the executor's thread.
//
// Invariants:
//  1. An Outbound leaves only when the batch it names is durable (core.h, contract 2).
//  2. Decided entries are applied in index order, each once, and only when their data is in memory (apply_queue.h);
//  writing, sending and answering peers go on meanwhile.
//  3. All events that arrive in one turn of the loop are stepped before one Pump, so they share a batch, a message and
//  a sync.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "consensus/core.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/transport.h"
#include "replica/apply_queue.h"
#include "replica/installer.h"
#include "replica/state_machine.h"
#include "wal/log.h"

namespace quorate::replica {

// What the driver tells its group; called from Pump.
class DriverListener {
 public:
  virtual ~DriverListener() = default;
  virtual void OnExecuted(const consensus::Entry& entry, std::unique_ptr<Outcome> outcome) = 0;
  virtual void OnReadReady(ReadId id, LogIndex index) = 0;  // serve it once the applied index reaches `index`
  virtual void OnReadFailed(ReadId id) = 0;
  virtual void OnProposalFailed(const consensus::Failed& failed) = 0;
  virtual void OnLeadership(const consensus::Leadership& leadership) = 0;
  virtual void OnMembership(const consensus::Membership& membership) = 0;
  virtual void OnDecided(const std::vector<consensus::Entry>& decided) = 0;       // and not executed yet
  virtual void OnMembershipDecided(const consensus::Membership& membership) = 0;  // executed as well
  virtual void OnLogRestarted(LogIndex start) = 0;  // a snapshot is being installed: the log begins after `start`
  virtual void OnSendSnapshot(ReplicaId to) = 0;
  virtual void OnForgetful(ReplicaId peer) = 0;      // consensus::Ready::forgetful
  virtual void OnFailure(const Status& status) = 0;  // the machine cannot go on
  virtual void BeforeEvents() {}                     // of a turn; from SchedulePump
  virtual void BeforePump() = 0;                     // last moment to step events of this turn
  virtual void OnReady(bool /*may_quiesce*/) {}      // the core has something to say
  virtual void AfterPump(LogIndex applied) = 0;
};

struct DriverEnv {
  GroupId group;
  wal::Journal& log;
  env::Transport& transport;
  env::Executor& executor;
  const env::Clock& clock;
  StateMachine& machine;
};

// How far a member's log reaches, including entries that are not known to be committed.
struct LogEnd {
  std::uint64_t term = 0;  // The highest ballot number of any entry.
  LogIndex index;

  void Include(const consensus::Entry& entry) {
    term = std::max(term, entry.ballot.number);
    index = std::max(index, entry.index);
  }
};

class Driver {
 public:
  // `log_start`: the last entry that the log has released.
  Driver(DriverEnv env, std::unique_ptr<consensus::Core> core, LogIndex log_start, DriverListener& listener);

  // Before the first pump, if there are snapshots at all. Outlives the pumps.
  void UseSnapshots(Snapshots* snapshots) { installer_.Begin(snapshots, log_start_); }
  // While this member follows an established leader and its apply queue is above `bytes`, the core is not told that
  // writes are durable, so the leader stops sending once its window is full. Heartbeats are still answered.
  // Synchronizing with a leader needs those acks, so each new session can add a few windows to the queue.
  void DelayAcksAbove(std::uint64_t bytes) { queue_bytes_max_ = bytes; }
  // A paused queue that is full delays the acks in the same way, under every protocol.
  void PauseApplying(bool paused);
  void SkipBacklog();
  void SnapshotArrived(const consensus::SnapshotMeta& meta) { installer_.Arrived(meta); }
  void Step(consensus::Event event);  // and pumps before the loop's next turn is over
  // REQUIRES that a pump is under way or scheduled, which acts on it.
  void StepInPump(consensus::Event event) { core_->Step(std::move(event)); }
  void SchedulePump();
  void SetLink(ReplicaId peer, LinkId link);  // 0 = there is none
  bool linked(ReplicaId peer) const { return links_.contains(peer); }
  const consensus::Core& core() const { return *core_; }
  LogIndex decided() const { return apply_.decided(); }
  const ApplyQueue& queue() const { return apply_; }
  std::uint64_t unsynced_bytes() const { return unsynced_.bytes; }  // of entries, given to the log and not yet durable
  const Installer& installer() const { return installer_; }
  // The highest index that this member has written as the current leader. Zero unless it leads.
  LogIndex last_proposed() const { return leads_ ? last_written_ : LogIndex(); }
  const LogEnd& log_end() const { return log_end_; }
  void SetLogEnd(const LogEnd& recovered) { log_end_ = recovered; }

 private:
  using Queue = std::deque<consensus::Outbound>;  // `after` never falls along a queue

  void Pump();
  void ReportCongestion();
  void Act(consensus::Ready ready);
  void Submit(consensus::WriteBatch batch);
  void Send(std::vector<consensus::Outbound> outbound);
  void SendNow(const consensus::Outbound& out);
  void OnPersisted(PersistSeq seq);
  bool DelaysAcks() const;
  void ReportPersisted();
  void Take(std::vector<consensus::Entry> decided);
  void Execute();
  void TellApplied();
  void Load(consensus::LoadLog wanted);

  DriverEnv env_;
  const Bytes message_head_;  // What precedes the payload of each of the core's messages.
  std::unique_ptr<consensus::Core> core_;
  DriverListener& listener_;
  const LogIndex log_start_;
  PersistSeq durable_;
  PersistSeq persisted_;  // As reported to the core. It can lag behind `durable_`; see DelayAcksAbove.
  std::uint64_t queue_bytes_max_ = UINT64_MAX;
  struct {
    std::deque<std::pair<PersistSeq, std::uint64_t>> batches;
    std::uint64_t bytes = 0;
  } unsynced_;
  LogIndex applied_told_;
  LogIndex last_written_;  // Since this member last became leader.
  LogEnd log_end_;
  bool leads_ = false;
  bool follows_ = false;
  ApplyQueue apply_;
  Installer installer_;
  std::map<ReplicaId, Queue> held_;  // outbound that waits for its batch, per peer, in the core's order
  std::map<ReplicaId, LinkId> links_;
  std::vector<ReplicaId> congested_;  // As last reported to the core.
  bool pump_scheduled_ = false;
  bool halted_ = false;                // the listener knows that the machine has
  std::shared_ptr<const bool> alive_;  // callbacks that outlive the driver see it gone
};

}  // namespace quorate::replica
