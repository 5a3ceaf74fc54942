// Group: one consensus group on one member. Owns the core, drives it (driver.cc is the one place where a Ready becomes
// actions), and answers proposals and read barriers of this member's clients.
//
// Run by host::GroupHost, which asks it for clients. Thread rule: the executor's thread; callbacks run on it,
// never from inside the call that registered them.
//
// Invariants:
//  1. Every callback is called exactly once.
//  2. A proposal whose outcome is unknown is never sent again; one that certainly entered no log is, to the next
//  leader, until its deadline.
//  3. Entries are applied in index order, each once per life.
//  4. A byte of the log is released only when the state machine has flushed what it says (machine.flushed()).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/accounts.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "consensus/core.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/transport.h"
#include "replica/hash_history.h"
#include "replica/state_machine.h"
#include "replica/step_aside.h"
#include "wal/log.h"

namespace quorate::replica {

enum class Fate : std::uint8_t {
  kApplied = 1,        // decided and executed here; `outcome` has the result
  kTimedOut = 2,       // the deadline passed; it may still be decided
  kLeaderLost = 3,     // the leader it was sent to is gone; it may still be decided
  kNoLeader = 4,       // the deadline passed and it was sent to nobody: certainly not decided
  kOverloaded = 5,     // over a bound: certainly not decided
  kNotReady = 6,       // this member's state is being replaced by a snapshot: nothing was read
  kNoRoom = 7,         // the disk is nearly full: certainly not decided
  kRefused = 8,        // a change of members, or a transfer, that is not legal now: certainly not decided
  kNotCapable = 9,     // the leader's build does not understand the command: certainly not decided
  kSteppedAside = 10,  // See replica/step_aside.h. The request had no effect.
};

struct ProposeResult {
  Fate fate = Fate::kTimedOut;
  LogIndex index;  // of the decided entry, with kApplied
  std::unique_ptr<Outcome> outcome;
};

// How far a peer is, as its leader knows it.
struct PeerProgress {
  LogIndex match;          // its log is known to be the leader's up to here
  bool live = false;       // there is a link now, or was one less than GroupOptions::liveness_ns ago
  bool snapshot = false;   // it is behind the start of the log: a snapshot is under way
  bool caught_up = false;  // close enough to vote (Raft thesis 4.2.1); learners are promoted then
  bool gone = false;       // Its address has refused a connection since its last link, so its process has ended.
};

// How well a voter could lead, from worst to best. See host/peers/reachability.h.
enum class LeaderFitness : std::uint8_t {
  kUnfit,
  kLacksMemory,    // It is the last choice of a leader that cannot go on.
  kNeedsThisNode,  // It reaches a majority only if this node is counted.
  kFit,
};

class Snapshots;     // replica/snapshots.h
class SnapshotHost;  // replica/snapshots.h

struct GroupOptions {
  GroupId group{1};
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  consensus::Options core;
  std::uint64_t tick_ns = 10'000'000;  // heartbeat 50 ms = 5 ticks, election 300 to 600 ms = 30 to 60 ticks
  std::uint64_t phase_ns = 0;          // of the node's ticks against its clock: members on one machine are not in step
  std::uint64_t request_timeout_ns = 7'000'000'000;  // etcd's 5 s plus two election timeouts
  std::uint64_t pending_bytes_max = 64 << 20;        // proposals of this member's clients that are not yet answered
  // Decided entries that are not executed yet. Over it this member refuses its clients' proposals and, as leader, what
  // is forwarded to it; as follower it lets appends pass by, as if the network had lost them. With
  // Zab, a follower delays its acknowledgements instead.
  std::uint64_t apply_queue_bytes_max = 64 << 20;
  // Entries that the log has not made durable yet; over it the same. The log itself stops the process at 1 GiB.
  std::uint64_t unsynced_bytes_max = 256 << 20;

  // ---- how much of the log stays (replica/log_release.h)
  std::uint64_t log_keep_bytes = 256 << 20;        // for a live follower that is behind; what it pins at most
  std::uint64_t log_keep_always_bytes = 16 << 20;  // for one that restarts
  std::uint64_t log_release_step_bytes = 8 << 20;  // less than this is not worth a record in the log
  std::uint64_t liveness_ns = 60'000'000'000;      // a peer without a link for this long pins nothing

  // ---- replica/quiescer.h
  std::uint64_t sleep_after_ticks = 0;  // without work; 0: it never sleeps
  std::function<bool()> may_sleep;      // may be empty
  std::function<void()> on_wake;        // the same

  // Makes what sends, receives and loads snapshots; empty: none are, and the log is never released.
  std::function<std::unique_ptr<Snapshots>(SnapshotHost& host, StateMachine& machine)> make_snapshots;

  // Returns the memory that the node may still use. May be empty.
  std::function<std::uint64_t()> memory_left_bytes;

  // Asked before a proposal of this member's clients, and on the leader before a forwarded one, is taken: kOverloaded,
  // kNoRoom (the log is low on room), or empty. May be empty.
  std::function<std::optional<Fate>()> refuse;
  // While it says yes (flushing is behind), a leader lets proposals wait until their deadline; more than
  // pending_bytes_max of them are refused. Asked again with every tick. May be empty.
  std::function<bool()> hold;
  // Counts the notices by which a member's node has said that it is alive but busy (replica/busy_peers.h). The count
  // may drop to 0. May be empty.
  std::function<std::uint64_t(ReplicaId)> busy_notices;
  // Rates one of `voters` as the target of a leadership transfer. If it is empty, every voter is fit.
  std::function<LeaderFitness(ReplicaId voter, const std::vector<ReplicaId>& voters)> fitness_to_lead;
  // A peer whose link is up may be silent for this long before the election timers run (replica/busy_peers.h).
  std::uint64_t pause_tolerance_ns = 0;
  // Returns the time that the leader wrote into a command (StateMachine::Stamp). May be null.
  std::int64_t (*wall_time_of)(std::string_view command) = nullptr;
  // After each turn of the loop in which entries were applied, before their answers; may be empty.
  std::function<void()> on_applied;
  std::function<void()> on_removed;             // a committed membership is without this member; once; may be empty
  std::function<void(ReplicaId)> on_forgetful;  // a peer has lost what it had acknowledged; may be empty
  std::function<void(Status)> on_failure;       // the state machine cannot go on: the node must stop; may be empty
};

struct GroupStatus {
  consensus::Leadership leadership;
  LogIndex commit;
  LogIndex applied;
  std::uint64_t proposals_pending = 0;
  std::uint64_t proposals_failed = 0;
  bool installing = false;  // the state is being replaced, or waits for a snapshot: no reads
  std::uint64_t apply_queue_entries = 0;
  std::uint64_t apply_queue_bytes = 0;
  LogIndex log_first;                     // the oldest entry that this member can still send
  std::uint64_t snapshot_bytes_sent = 0;  // of all snapshots, since the start
  std::uint64_t snapshot_bytes_received = 0;
  std::uint64_t snapshot_sending_ns = 0;  // SnapshotTraffic::sending_ns
  std::uint64_t snapshots_installed = 0;
  std::uint64_t read_barriers = 0;  // asked for, since the start
  std::uint64_t read_barriers_failed = 0;
  std::uint64_t slow_read_rounds = 0;  // They took longer than Reads::kRoundTimeoutNs.
  std::uint64_t slow_applies = 0;      // They took longer than ApplyQueue::kSlowApplyNs.
  bool asleep = false;
  LogIndex last_index;                  // The last entry in the log.
  std::uint64_t log_term = 0;           // The highest ballot number of any entry in the log.
  std::int64_t last_write_wall_ns = 0;  // The leader's time in the last applied command. Zero if it is unknown.
  // Nonzero if this replica has applied this entry, and a leader has since confirmed a lower commit index. A quorum has
  // then lost committed entries, and the replica's state is not that of its group.
  LogIndex contradicted_at;
};

class Group : public env::TransportListener {
 public:
  // `log`, `transport`, `machine` outlive the group. Frames of other groups are not this group's: fleet/ dispatches by
  // group id.
  static Result<std::unique_ptr<Group>> Start(GroupOptions options, wal::Journal& log, env::Transport& transport,
                                              env::Executor& executor, const env::Clock& clock, StateMachine& machine);

  // Proposes on the leader, wherever that is. deadline_ns is of the monotonic clock; 0 = request_timeout_ns from now.
  virtual void Propose(std::string command, std::uint64_t deadline_ns, std::function<void(ProposeResult)> done) = 0;
  // kApplied: the state machine covers every write acknowledged anywhere before this call. Otherwise kTimedOut,
  // kNoLeader or kNotReady.
  virtual void ReadBarrier(std::uint64_t deadline_ns, std::function<void(Fate)> done) = 0;
  // Asks the leader, wherever that is, for `target` (outgoing empty). kApplied: the change is decided, and no joint
  // configuration is left. kRefused: another change is under way, or this one is not legal.
  virtual void ChangeMembers(consensus::Membership target, std::uint64_t deadline_ns,
                             std::function<void(Fate)> done) = 0;
  // kApplied: `to` leads. kNoLeader: this member does not lead. kRefused: `to` is no voter, is unfit to lead, is
  // degraded although this node is not, or a transfer is under way.
  // kLeaderLost: a third one leads. kTimedOut: at the deadline this member still leads, or nobody is known to.
  virtual void TransferLeadership(ReplicaId to, std::uint64_t deadline_ns, std::function<void(Fate)> done) = 0;
  virtual void Wake() = 0;
  // Lets go of all the log that is flushed, however little, but for what a live follower lacks.
  virtual void ReleaseAll() = 0;
  // Answers all who wait, as if their time were over: this member is about to end.
  virtual void Abandon() = 0;
  // Stops trusting the state machine, permanently. The member still votes, acknowledges and applies entries. It refuses
  // its own clients' proposals and read barriers with kNotReady, sends no snapshot, and transfers leadership away.
  virtual void Quarantine() = 0;
  virtual bool quarantined() const = 0;
  // Replaces what the group knows about the disks of the nodes. See replica/step_aside.h.
  virtual void SetDiskHealth(DiskHealth health) = 0;
  // ---- For spaces/health/memory_brake.h.
  // A paused replica applies nothing and steps aside. It soon takes no more entries, and it refuses snapshots.
  virtual void PauseApplying(bool paused) = 0;
  // Asks the leader for a snapshot that replaces all entries which wait to be applied. Works while paused.
  virtual void SkipBacklog() = 0;
  // Whether the replica still needs a snapshot that was offered and may exceed GroupOptions::memory_left_bytes. It
  // accepts such a snapshot only while that is approved.
  virtual bool NeedsSnapshotApproval() const = 0;
  virtual void ApproveSnapshot(bool approved) = 0;

  // Whether clients must go to another replica. Proposals then fail with kSteppedAside. Read barriers are still taken,
  // because the node's own tasks need them.
  bool stepped_aside() const { return aside_reason() != AsideReason::kNone; }
  virtual AsideReason aside_reason() const = 0;
  // Whether it has stepped aside because it needs a snapshot, or has yet to catch up after one.
  virtual bool awaits_snapshot() const = 0;
  // Returns true if this replica has had no working leader for much longer than an election takes.
  virtual bool IsCutOff() const = 0;
  // Whether this member leads, and either refuses or holds new proposals, or waits for earlier ones to commit.
  virtual bool IsWaitingToCommit() const = 0;
  // Whether the state machine must read or flush before it takes more entries. False while a snapshot is installed.
  virtual bool IsWaitingForStorage() const = 0;
  // The state hash at the applied index and at some earlier ones, newest first. Empty while a snapshot is installed.
  virtual std::vector<HashPoint> StateHashes() const = 0;

  virtual GroupStatus status() const = 0;
  // Parts of it, for who asks with every request.
  virtual const consensus::Leadership& leadership() const = 0;
  virtual LogIndex decided() const = 0;
  virtual bool asleep() const = 0;
  virtual bool installing() const = 0;
  virtual const consensus::Membership& membership() const = 0;     // in force: as of the newest entry in the log
  virtual std::map<ReplicaId, PeerProgress> progress() const = 0;  // of the others; empty unless this member leads
  // The voter that a leader had best hand over to: fit to lead, if possible without this node and not degraded, and
  // the furthest. Empty unless this member leads and some voter is fit.
  virtual std::optional<ReplicaId> Successor() const = 0;
  // Returns the ballot and the members as of the applied index. Returns nullopt if the replica is quarantined, is
  // installing a snapshot, or is about to install one. Unlike Core::MetaAt, it is safe to call at any time.
  virtual std::optional<consensus::SnapshotMeta> MetaNow() const = 0;
  virtual const consensus::Core& core() const = 0;
  // Of linked members, since the start: of another version or group, malformed, in another member's name, or (as the
  // core says) of another configuration.
  virtual std::uint64_t messages_dropped() const = 0;
  virtual Accounts accounts() const = 0;
};

}  // namespace quorate::replica
