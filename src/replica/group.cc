#include "replica/group.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bug.h"
#include "base/check.h"
#include "base/hex.h"
#include "base/limits/log_topics.h"
#include "base/log.h"
#include "base/time_units.h"
#include "replica/busy_peers.h"
#include "replica/driver.h"
#include "replica/log_release.h"
#include "replica/peer_message.h"
#include "replica/peers.h"
#include "replica/proposals.h"
#include "replica/quiescer.h"
#include "replica/reads.h"
#include "replica/snapshots.h"
#include "replica/ticker.h"

namespace quorate::replica {
namespace {

constexpr std::uint64_t kTicksBetweenSweeps = 10;  // deadlines are seconds; looking every 100 ms is close enough
// Heartbeats, votes and acknowledgements are smaller, appends that carry anything are larger.
constexpr std::size_t kSmallMessageBytes = 256;
// A degraded node campaigns this many election timeouts late. The healthy voters need at most two to begin.
constexpr std::uint64_t kDegradedCampaignDelay = 3;
// A replica that was aside has caught up when it passes a read barrier within this many election timeouts.
constexpr std::uint64_t kCaughtUpElectionTimeouts = 3;
constexpr std::uint64_t kCutOffElectionTimeouts = 5, kCutOffMinNs = 3 * kSecond;

bool Contains(const std::vector<ReplicaId>& ids, ReplicaId id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}
bool IsMember(const consensus::Membership& members, ReplicaId id) {
  return Contains(members.voters, id) || Contains(members.outgoing, id) || Contains(members.learners, id);
}

// What a core counts of messages that it could not use, under the names that each protocol gives it.
std::uint64_t DroppedByCore(const consensus::Core& core) {
  struct Counters final : consensus::Inspector {
    void Number(std::string_view name, std::uint64_t value) override {
      if (name == "malformed_messages" || name == "foreign_parameters") dropped += value;
    }
    void Text(std::string_view, std::string_view) override {}
    std::uint64_t dropped = 0;
  } counters;
  core.Inspect(counters);
  return counters.dropped;
}

// A rest is a small part of a follower's patience: that much of a hold-up counts.
Ticker::Grid GridOf(const GroupOptions& options) {
  return {options.tick_ns, options.phase_ns,
          std::clamp<std::uint64_t>(options.core.election_ticks / 3, 1, kTicksBetweenSweeps)};
}

struct Beginning {
  LogIndex log_start;  // the last entry that the log has released
  bool alone = false;  // there is nobody to ask for a snapshot
  LogEnd log_end;
  Bytes last_command;                                       // The last one that is applied, if the log still has it.
  std::vector<std::pair<LogIndex, std::uint64_t>> applied;  // entries of the log that are executed, and their sizes
};

class GroupImpl final : public Group, private DriverListener, private SnapshotHost, private QuiescerHost {
 public:
  GroupImpl(GroupOptions options, DriverEnv env, std::unique_ptr<consensus::Core> core, LogIndex log_start,
            Incarnation incarnation)
      : options_(std::move(options)),
        env_(env),
        incarnation_(incarnation),
        driver_(env, std::move(core), log_start, *this),
        proposals_(options_.pending_bytes_max),
        release_({options_.log_keep_bytes, options_.log_keep_always_bytes, options_.log_release_step_bytes}),
        peers_(options_.liveness_ns),
        dispatch_{false, false, HeldProposals(options_.pending_bytes_max)},
        applied_seen_(env.machine.applied()) {}

  Status Begin(const Beginning& start) {
    if (driver_.core().traits().needs_fifo_links) driver_.DelayAcksAbove(options_.apply_queue_bytes_max);
    if (options_.make_snapshots) snapshots_ = options_.make_snapshots(*this, env_.machine);
    release_.Restart(start.log_start);
    for (const auto& [index, bytes] : start.applied) release_.Note(index, bytes);
    if (start.log_start > env_.machine.applied()) RETURN_IF_ERROR(CheckSource(start));
    if (snapshots_ != nullptr) driver_.UseSnapshots(snapshots_.get());
    if (installing()) step_aside_.OnSnapshotNeeded();
    driver_.SetLogEnd(start.log_end);
    NoteApplied(start.last_command);
    NoteStanding(driver_.core().MetaAt(std::max(start.log_start, env_.machine.applied())).members);
    driver_.SchedulePump();
    ticker_.Start();
    return Status::Ok();
  }

  // ---- Group: what this member's clients ask for
  void Propose(std::string command, std::uint64_t deadline_ns, std::function<void(ProposeResult)> done) override {
    if (stepped_aside()) {
      Answer(std::move(done), Fate::kSteppedAside);
      return;
    }
    if (const std::optional<Fate> refused = quarantined_ ? Fate::kNotReady : WhyRefuse()) {
      Answer(std::move(done), *refused);
      return;
    }
    Admit({std::move(command), Deadline(deadline_ns), std::move(done)});
  }
  void ChangeMembers(consensus::Membership target, std::uint64_t deadline_ns, std::function<void(Fate)> done) override {
    LogGroupDecision("changes to " + std::to_string(target.voters.size()) + " voters and " +
                     std::to_string(target.learners.size()) + " learners");
    WaitingProposal change{
        "", Deadline(deadline_ns), [done = std::move(done)](const ProposeResult& result) { done(result.fate); }, {}};
    change.members = std::make_unique<const consensus::Membership>(std::move(target));
    Admit(std::move(change));
  }
  void ReadBarrier(std::uint64_t deadline_ns, std::function<void(Fate)> done) override {
    if (installing() || quarantined_) {
      env_.executor.Post([done = std::move(done)] { done(Fate::kNotReady); });
      return;
    }
    ++read_barriers_;
    sleep_.Wake();
    reads_.Add(Deadline(deadline_ns), std::move(done));
    driver_.SchedulePump();
  }
  void TransferLeadership(ReplicaId to, std::uint64_t deadline_ns, std::function<void(Fate)> done) override {
    std::optional<Fate> at_once;
    if (leadership_.role != consensus::Role::kLeader) {
      at_once = Fate::kNoLeader;
    } else if (to == options_.core.self) {
      at_once = Fate::kApplied;
    } else if (transfer_ || FitnessOf(to) == LeaderFitness::kUnfit || (IsDegraded(to) && !step_aside_.degraded())) {
      at_once = Fate::kRefused;
    }
    LogGroupDecision((at_once ? "does not transfer leadership to replica " : "transfers leadership to replica ") +
                     Hex(to.value));
    if (at_once) {
      env_.executor.Post([fate = *at_once, done = std::move(done)] { done(fate); });
      return;
    }
    sleep_.Wake();
    transfer_ = Transfer{to, Deadline(deadline_ns), std::move(done)};
    driver_.Step(consensus::TransferLeadership{to});
  }
  void Wake() override { sleep_.Wake(); }

  void ReleaseAll() override {
    const LogIndex flushed = QUORATE_BUG(replica_quiet_log_released) ? env_.machine.applied() : env_.machine.flushed();
    const LogIndex before = release_.start();
    if (MayRelease() && flushed > before)
      Release(before, release_.DecideAll(flushed, SlowestLive(), snapshots_->under_way()));
  }

  void Abandon() override {
    proposals_.FailAllSent(Fate::kLeaderLost);
    proposals_.Expire(UINT64_MAX);
    reads_.FailAll(Fate::kNoLeader);
    if (transfer_) EndTransfer(Fate::kLeaderLost);
  }

  void Quarantine() override {
    quarantined_ = true;
    Abandon();
    sleep_.Wake();
  }
  bool quarantined() const override { return quarantined_; }

  void SetDiskHealth(DiskHealth health) override {
    step_aside_.SetHealth(std::move(health));
    StepAsideIfNeeded();
  }
  void PauseApplying(bool paused) override {
    if (paused == step_aside_.paused()) return;
    sleep_.Wake();
    driver_.PauseApplying(paused);
    step_aside_.SetPaused(paused);
    if (paused) SendClientsAway();
    StepAsideIfNeeded();
  }
  void SkipBacklog() override {
    sleep_.Wake();
    driver_.SkipBacklog();
    if (installing()) StepAsideForSnapshot();
  }
  bool NeedsSnapshotApproval() const override { return large_offer_ > env_.machine.applied(); }
  void ApproveSnapshot(bool approved) override { snapshot_approved_ = approved; }
  AsideReason aside_reason() const override {
    if (step_aside_.paused()) return AsideReason::kMemory;
    if (awaits_snapshot()) return AsideReason::kSnapshot;
    if (step_aside_.stepped_aside()) return AsideReason::kDisk;
    return IsCatchingUp() ? AsideReason::kCatchingUp : AsideReason::kNone;
  }
  bool awaits_snapshot() const override {
    return step_aside_.awaits_snapshot() && leadership_.leader && *leadership_.leader != options_.core.self &&
           !QUORATE_BUG(replica_keeps_clients_during_snapshot);
  }
  bool IsCutOff() const override {
    const std::uint64_t elections_ns = kCutOffElectionTimeouts * options_.core.election_ticks * options_.tick_ns;
    return !leadership_.established &&
           env_.clock.MonotonicNs() - had_leader_ns_ >= std::max(elections_ns, kCutOffMinNs);
  }
  bool IsWaitingToCommit() const override {
    return Leads() && (driver_.last_proposed() > driver_.decided() || WhyRefuse() || IsHeld());
  }
  bool IsWaitingForStorage() const override { return !installing() && driver_.queue().waiting(); }

  std::vector<HashPoint> StateHashes() const override {
    if (installing()) return {};
    return hashes_.Points({env_.machine.applied(), env_.machine.StateHash()});
  }

  GroupStatus status() const override {
    GroupStatus status;
    status.leadership = leadership_;
    status.commit = driver_.decided();
    status.applied = env_.machine.applied();
    status.proposals_pending = proposals_.size();
    status.proposals_failed = proposals_.failures();
    status.installing = installing();
    status.apply_queue_entries = driver_.queue().entries();
    status.apply_queue_bytes = driver_.queue().bytes();
    status.log_first = release_.start().Next();
    status.snapshots_installed = driver_.installer().installed();
    status.read_barriers = read_barriers_;
    status.read_barriers_failed = reads_.failures();
    status.slow_read_rounds = reads_.slow_rounds();
    status.slow_applies = driver_.queue().slow_applies();
    status.asleep = sleep_.quiesced();
    status.last_index = driver_.log_end().index;
    status.log_term = driver_.log_end().term;
    status.last_write_wall_ns = last_write_wall_ns_;
    status.contradicted_at = contradicted_at_;
    if (snapshots_ != nullptr) {
      const SnapshotTraffic traffic = snapshots_->traffic();
      status.snapshot_bytes_sent = traffic.bytes_sent;
      status.snapshot_bytes_received = traffic.bytes_received;
      status.snapshot_sending_ns = traffic.sending_ns;
    }
    return status;
  }
  const consensus::Leadership& leadership() const override { return leadership_; }
  LogIndex decided() const override { return driver_.decided(); }
  bool asleep() const override { return sleep_.quiesced(); }
  bool installing() const override { return driver_.installer().installing(); }
  const consensus::Membership& membership() const override { return standing_.in_force; }
  std::map<ReplicaId, PeerProgress> progress() const override {
    return peers_.Progress(driver_.core(), options_.core.self, env_.clock.MonotonicNs());
  }
  std::optional<ReplicaId> Successor() const override {
    std::optional<ReplicaId> best;
    std::tuple<LeaderFitness, bool, LogIndex> best_rank;
    for (const auto& [id, progress] : progress()) {
      if (!driver_.linked(id) || FitnessOf(id) == LeaderFitness::kUnfit) continue;
      const std::tuple rank(FitnessOf(id), !IsDegraded(id), progress.match);
      if (best && rank <= best_rank) continue;
      best = id;
      best_rank = rank;
    }
    return best;
  }
  const consensus::Core& core() const override { return driver_.core(); }
  std::uint64_t messages_dropped() const override { return messages_dropped_ + DroppedByCore(driver_.core()); }
  Accounts accounts() const override {
    return {{"proposals", proposals_.size()},
            {"bytes of proposals", proposals_.bytes()},
            {"bytes of forwarded proposals", dispatch_.forwarded.bytes()},
            {"read barriers", reads_.size()},
            {"entries to execute", driver_.queue().entries()},
            {"bytes of entries to execute", driver_.queue().bytes()}};
  }

  // ---- TransportListener: what the peers send
  void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) override {
    peers_.LinkUp(peer);
    busy_peers_.SetLinked(peer, true);
    driver_.SetLink(peer, link);
    sleep_.OnLinkChanged(peer);
    if (peer == leadership_.leader) reads_.OnLeaderReconnected();
    driver_.Step(consensus::LinkUp{peer, link, incarnation});
  }
  void OnLinkDown(ReplicaId peer, LinkId link) override {
    // What was sent on the link may or may not have arrived: the outcome is unknown and is never tried again here.
    peers_.LinkDown(peer, env_.clock.MonotonicNs());
    busy_peers_.SetLinked(peer, false);
    driver_.SetLink(peer, LinkId());
    sleep_.OnLinkChanged(peer);
    if (!AwaitsFormerLeader()) proposals_.FailSentTo(peer, Fate::kLeaderLost);
    driver_.Step(consensus::LinkDown{peer, link});
    if (snapshots_ != nullptr) snapshots_->OnLinkDown(peer);
  }
  void OnLinkRefused(ReplicaId peer) override {
    peers_.LinkRefused(peer);
    driver_.Step(consensus::LinkRefused{peer});
  }
  void OnFrame(ReplicaId peer, LinkId link, Bytes frame) override {
    std::optional<PeerMessage> message = DecodePeerMessage(options_.group, frame);
    if (!message) {  // another version or group; the transport has checked cluster and sender
      ++messages_dropped_;
      return;
    }
    std::visit([&](auto& m) { OnMessage(peer, link, std::move(m)); }, *message);
  }

 private:
  using Why = ProposalRefused::Why;
  struct Transfer {
    ReplicaId to;
    std::uint64_t deadline_ns = 0;
    std::function<void(Fate)> done;
  };
  struct Standing {  // of this member in the cluster
    consensus::Membership in_force;
    bool was_member = false;
    bool removed = false;
    LogIndex arrived;  // what the last snapshot that arrived here covers
  };
  struct Dispatching {
    bool refused = false;  // a proposal was: the next tick tries again, not the next message
    bool warned = false;   // of a command that is not understood
    HeldProposals forwarded;
    std::uint64_t leader_silent_ticks = 0;
    std::uint64_t grace_ends_ns = 0;  // for what was sent to a former leader; 0 once the next one is sent anything
  };

  void OnMessage(ReplicaId peer, LinkId link, CoreMessage message) {
    // A member that executes more slowly than it hears would hold ever more; if the protocol's links may lose nothing,
    // the driver delays its acknowledgements instead.
    if (IsQueueFull() && message.payload.size() > kSmallMessageBytes && !driver_.core().traits().needs_fifo_links) {
      return;
    }
    sleep_.OnMessage(peer);
    busy_peers_.OnMessage(peer);
    if (peer == leadership_.leader) dispatch_.leader_silent_ticks = 0;
    driver_.Step(consensus::Receive{peer, link, std::move(message.payload)});
  }
  void OnMessage(ReplicaId peer, LinkId, const ForwardedProposal& message) {
    sleep_.Wake();
    if (!IsOwn(message.origin, peer) || peers_.IsRepeat(message.origin)) return;
    if (!Leads()) {
      Refuse(message.origin, consensus::FailureReason::kNotLeader);
      return;
    }
    if (const std::optional<Fate> refused = WhyRefuse()) {
      Drop(message.origin, *refused == Fate::kNoRoom ? Why::kNoRoom : Why::kBound);
      return;
    }
    if (const Status good = env_.machine.CheckForwarded(message.command); !good.ok()) {
      ++messages_dropped_;
      if (!std::exchange(dispatch_.warned, true)) {
        LogWarn("a proposal of member " + std::to_string(peer.value) + " is refused: " + good.message());
      }
      Drop(message.origin, Why::kNotUnderstood);
      return;
    }
    if (IsHeld() || !dispatch_.forwarded.empty()) {
      if (!dispatch_.forwarded.Add(message, env_.clock.MonotonicNs())) Drop(message.origin, Why::kBound);
      return;
    }
    driver_.Step(StampForwarded(message));
  }
  void OnMessage(ReplicaId peer, LinkId, ForwardedChange message) {
    if (!IsOwn(message.origin, peer) || peers_.IsRepeat(message.origin)) return;
    if (!Leads()) {
      Refuse(message.origin, consensus::FailureReason::kNotLeader);
      return;
    }
    driver_.Step(consensus::ChangeMembers{message.origin, std::move(message.target)});
  }
  // Only whom it was sent to can be certain that it entered no log: on another's word it would be sent, and perhaps
  // executed, twice.
  void OnMessage(ReplicaId peer, LinkId, const ProposalRefused& message) {
    if (message.incarnation != incarnation_) return;  // of a former life
    if (proposals_.IsSentToAnother(message.proposal, peer)) {
      ++messages_dropped_;
      return;
    }
    RefusedAt(message.proposal, message.reason, message.why);
  }
  void OnMessage(ReplicaId peer, LinkId, const SnapshotFrame& message) {
    sleep_.Wake();
    if (snapshots_ != nullptr && !snapshots_->OnFrame(peer, message.payload)) ++messages_dropped_;
  }
  void OnMessage(ReplicaId peer, LinkId, Lull) { sleep_.OnQuiesceRequest(peer); }
  void OnMessage(ReplicaId peer, LinkId, Rouse) {
    sleep_.Wake();
    if (options_.busy_notices && leadership_.role != consensus::Role::kLeader) Send(peer, NotLeading{});
  }
  void OnMessage(ReplicaId peer, LinkId, NotLeading) {
    if (peer == leadership_.leader) busy_peers_.OnLeaderResigned();
  }
  void OnMessage(ReplicaId peer, LinkId, KeepLog message) {
    if (peer != leadership_.leader || QUORATE_BUG(replica_only_leader_keeps_log)) return;
    peers_.OnKeepLog(message.first_needed, env_.clock.MonotonicNs());
  }

  bool IsOwn(const consensus::Origin& origin, ReplicaId peer) {
    const bool own = origin.replica == peer;
    if (!own) ++messages_dropped_;
    return own;
  }

  // ---- DriverListener: what the core decided
  void OnDecided(const std::vector<consensus::Entry>& decided) override {
    sleep_.Wake();
    for (const consensus::Entry& entry : decided) {
      release_.Note(entry.index, entry.payload.size() + ApplyQueue::kEntryOverheadBytes);
      if (entry.origin.replica == options_.core.self) proposals_.Expect(entry.origin.proposal);
    }
  }
  void OnExecuted(const consensus::Entry& entry, std::unique_ptr<Outcome> outcome) override {
    hashes_.Record({entry.index, env_.machine.StateHash()});
    if (entry.kind == consensus::EntryKind::kCommand) NoteApplied(entry.payload);
    const consensus::Origin& origin = entry.origin;
    if (origin.replica != options_.core.self || origin.incarnation != incarnation_) return;
    std::function<void(ProposeResult)> done = proposals_.Executed(origin.proposal);
    if (done) answers_.push_back({std::move(done), {Fate::kApplied, entry.index, std::move(outcome)}});
  }
  void NoteApplied(const Bytes& command) {
    if (options_.wall_time_of != nullptr) last_write_wall_ns_ = options_.wall_time_of(command.view());
  }
  // A confirmed index covers all that was committed before the round began. If this replica had applied more, its
  // leader lacks committed entries. Hashes cannot show that, because the two replicas may have no index in common.
  void OnReadReady(ReadId id, LogIndex index) override {
    const LogIndex applied_before = reads_.AppliedAtStart(id);
    if (index < applied_before && !QUORATE_BUG(replica_serves_ahead_of_leader)) contradicted_at_ = applied_before;
    reads_.Ready(id, QUORATE_BUG(replica_read_before_applied) ? LogIndex() : index, env_.clock.MonotonicNs());
  }
  void OnReadFailed(ReadId id) override { reads_.Failed(id); }
  void OnProposalFailed(const consensus::Failed& failed) override {
    const consensus::Origin& origin = failed.origin;
    if (origin.replica != options_.core.self) {
      Refuse(origin, failed.reason);
    } else if (origin.incarnation == incarnation_) {
      RefusedAt(origin.proposal, failed.reason, Why::kBound);
    }
  }
  void OnLeadership(const consensus::Leadership& leadership) override {
    const bool other_term = leadership.ballot != leadership_.ballot || leadership.leader != leadership_.leader;
    const bool graceful = AwaitsFormerLeader() || IsLeaderWell();
    const bool awaited_snapshot = awaits_snapshot();
    if (leadership_.established) had_leader_ns_ = env_.clock.MonotonicNs();
    leadership_ = leadership;
    if (awaits_snapshot() && !awaited_snapshot) SendClientsAway();  // They were admitted during the election.
    was_established_ = leadership.established || (was_established_ && !other_term);
    if (snapshots_ != nullptr) snapshots_->OnLeadership(leadership);
    if (!other_term) return;
    LogGroupDecision((leadership.leader ? "is led by replica " + Hex(leadership.leader->value) : "has no leader") +
                     " in term " + std::to_string(leadership.ballot.number));
    busy_peers_.OnNewLeadership();
    dispatch_.grace_ends_ns = env_.clock.MonotonicNs() + options_.core.election_ticks * options_.tick_ns;
    dispatch_.leader_silent_ticks = 0;
    if (!graceful) proposals_.FailAllSent(Fate::kLeaderLost);
    dispatch_.refused = false;
    if (transfer_ && leadership.leader && *leadership.leader != options_.core.self) {
      EndTransfer(*leadership.leader == transfer_->to ? Fate::kApplied : Fate::kLeaderLost);
    }
  }
  void OnMembership(const consensus::Membership& membership) override { standing_.in_force = membership; }
  void OnMembershipDecided(const consensus::Membership& membership) override { NoteStanding(membership); }
  void OnLogRestarted(LogIndex start) override {
    release_.Restart(start);
    StepAsideForSnapshot();
  }
  void OnSendSnapshot(ReplicaId to) override {
    CHECK(snapshots_ != nullptr) << "a snapshot was asked for, and the log was never released";
    peers_.SnapshotAsked(to);
    snapshots_->Send(to);
  }
  void OnForgetful(ReplicaId peer) override {
    if (options_.on_forgetful) options_.on_forgetful(peer);
  }
  void OnFailure(const Status& status) override {
    if (options_.on_failure) options_.on_failure(status);
  }
  void OnReady(bool may_quiesce) override { sleep_.OnReady(may_quiesce); }

  void BeforeEvents() override { Tick(ticker_.TakeElapsed()); }
  void BeforePump() override {
    Dispatch();
    CheckCaughtUpAfterSnapshot();
    if (const std::optional<ReadId> round = reads_.BeginRound(env_.clock.MonotonicNs(), env_.machine.applied())) {
      driver_.StepInPump(consensus::ReadBarrier{*round});
    }
  }
  // What was applied is told before the answers that reveal it: a client that reads its own write has met the events of
  // its watches on the same connection.
  void AfterPump(LogIndex applied) override {
    if (applied != applied_seen_ && options_.on_applied) options_.on_applied();
    applied_seen_ = applied;
    for (Executed& one : std::exchange(answers_, {})) one.done(std::move(one.result));
    if (installing() || contradicted_at_) {
      reads_.FailAll(Fate::kNotReady);
    } else {
      reads_.ServeUpTo(applied);
    }
    sleep_.AfterPump();
    ticker_.FireWithin(TicksToRest());
  }

  struct Executed {  // of this member's clients, in this turn
    std::function<void(ProposeResult)> done;
    ProposeResult result;
  };

  // ---- proposals
  bool Leads() const { return leadership_.role == consensus::Role::kLeader && leadership_.established; }
  bool IsQueueFull() const {
    return driver_.queue().bytes() > options_.apply_queue_bytes_max || driver_.queue().IsPausedAndFull() ||
           driver_.unsynced_bytes() > options_.unsynced_bytes_max;
  }
  std::optional<Fate> WhyRefuse() const {
    if (IsQueueFull()) return Fate::kOverloaded;
    return options_.refuse ? options_.refuse() : std::nullopt;
  }
  void Answer(std::function<void(ProposeResult)> done, Fate fate) {
    env_.executor.Post([fate, done = std::move(done)] { done(ProposeResult{fate, {}, nullptr}); });
  }
  void Admit(WaitingProposal proposal) {
    sleep_.Wake();
    if (proposals_.Admit(proposal)) {
      driver_.SchedulePump();
    } else {
      Answer(std::move(proposal.done), Fate::kOverloaded);
    }
  }

  // The leader alone lets proposals wait: its own flushing catches up then. A member that is slower than the others'
  // load would hold its clients, and its own name, for as long as that lasts; what it waits for is executed here anyway
  // before it is answered.
  bool IsHeld() const {
    return (Leads() || QUORATE_BUG(replica_follower_holds_proposals)) && options_.hold && options_.hold();
  }
  consensus::Propose StampForwarded(const ForwardedProposal& forwarded) {
    std::string command = forwarded.command.ToString();
    env_.machine.Stamp(command, env_.clock.MonotonicNs(), env_.clock.WallNs());
    return {forwarded.origin, Bytes(std::move(command))};
  }
  // What other members forwarded, and was held here.
  void DispatchForwarded() {
    if (dispatch_.forwarded.empty() || IsHeld()) return;
    while (const std::optional<ForwardedProposal> next = dispatch_.forwarded.Next()) {
      if (Leads()) {
        driver_.StepInPump(StampForwarded(*next));
      } else {
        Refuse(next->origin, consensus::FailureReason::kNotLeader);
      }
    }
  }

  // A leader that goes while it is well has handed over: each proposal that it was sent is in its successor's log, or
  // is being refused. So they get an election's time to be met, and later ones stay behind them. Those of a leader that
  // fell silent are given up at once, for their clients have waited as long already.
  bool IsLeaderWell() const {
    if (leadership_.role == consensus::Role::kLeader) return transfer_ || step_aside_.yields_leadership();
    return leadership_.leader && 2 * dispatch_.leader_silent_ticks <= options_.core.election_ticks;
  }
  bool AwaitsFormerLeader() const { return dispatch_.grace_ends_ns != 0 && proposals_.has_sent(); }

  // Sends what waits to whoever leads now; leaves it waiting when nobody does.
  void Dispatch() {
    DispatchForwarded();
    if (!proposals_.has_waiting() || AwaitsFormerLeader()) return;
    dispatch_.grace_ends_ns = 0;
    if (!leadership_.leader || !leadership_.established || dispatch_.refused || IsHeld()) return;
    const ReplicaId leader = *leadership_.leader;
    if (!Leads() && !driver_.linked(leader)) return;
    // One moment for all of them: executing the next one then finds nothing new about time, and writes nothing.
    const std::uint64_t now_ns = env_.clock.MonotonicNs();
    const std::int64_t wall_ns = env_.clock.WallNs();
    while (std::optional<WaitingProposal> next = proposals_.NextWaiting()) {
      if (Leads() && next->members == nullptr) env_.machine.Stamp(next->command, now_ns, wall_ns);
      next->sent_command = Bytes(std::exchange(next->command, {}));
      Bytes command = next->sent_command;
      std::optional<consensus::Membership> members;
      if (next->members != nullptr) members = *next->members;
      const ProposalId id = proposals_.MarkSent(*std::move(next), leader);
      const consensus::Origin origin{options_.core.self, incarnation_, id};
      if (members) {
        DispatchChange(origin, leader, *std::move(members));
      } else if (Leads()) {
        driver_.StepInPump(consensus::Propose{origin, std::move(command)});
      } else {
        Send(leader, ForwardedProposal{origin, std::move(command)});
      }
    }
  }
  void DispatchChange(const consensus::Origin& origin, ReplicaId leader, consensus::Membership target) {
    if (Leads()) {
      driver_.StepInPump(consensus::ChangeMembers{origin, std::move(target)});
    } else {
      Send(leader, ForwardedChange{origin, std::move(target)});
    }
  }

  static Fate FateOf(Why why) {
    if (why == Why::kNotUnderstood) return Fate::kNotCapable;
    return why == Why::kNoRoom ? Fate::kNoRoom : Fate::kOverloaded;
  }
  void RefusedAt(ProposalId id, consensus::FailureReason reason, Why why) {
    switch (reason) {
      case consensus::FailureReason::kNotLeader:
        proposals_.Refused(id);
        dispatch_.refused = true;
        return;
      case consensus::FailureReason::kDropped:
        proposals_.Fail(id, proposals_.IsChange(id) ? Fate::kRefused : FateOf(why));
        return;
      case consensus::FailureReason::kUnknown:
        proposals_.Fail(id, Fate::kLeaderLost);
        return;
    }
  }
  void Refuse(const consensus::Origin& origin, consensus::FailureReason reason) {
    Send(origin.replica, ProposalRefused{origin.incarnation, origin.proposal, reason});
  }
  void Drop(const consensus::Origin& origin, Why why) {
    Send(origin.replica, ProposalRefused{origin.incarnation, origin.proposal, consensus::FailureReason::kDropped, why});
  }
  void Send(ReplicaId to, const PeerMessage& message) override {
    env_.transport.Send(to, EncodePeerMessage(options_.group, message));
  }

  // ---- membership and leadership
  // `decided`: the members as of an executed entry. Entries from before this member was added are without it as well.
  void NoteStanding(const consensus::Membership& decided) {
    if (IsMember(decided, options_.core.self)) {
      standing_.was_member = true;
    } else if (standing_.was_member && !std::exchange(standing_.removed, true) && options_.on_removed) {
      options_.on_removed();
    }
  }
  bool IsDegraded(ReplicaId peer) const {
    return step_aside_.health().of_peer(peer).degraded && !QUORATE_BUG(degraded_node_gets_leadership_back);
  }
  LeaderFitness FitnessOf(ReplicaId peer) const {
    const std::vector<ReplicaId>& voters = standing_.in_force.voters;
    if (!Contains(voters, peer)) return LeaderFitness::kUnfit;
    return options_.fitness_to_lead ? options_.fitness_to_lead(peer, voters) : LeaderFitness::kFit;
  }
  void StepAsideIfNeeded() {
    if (std::exchange(delays_campaigns_, step_aside_.delays_campaigns()) != step_aside_.delays_campaigns()) {
      const std::uint64_t delay_ticks = delays_campaigns_ ? kDegradedCampaignDelay * options_.core.election_ticks : 0;
      driver_.Step(consensus::DelayCampaigns{delay_ticks});
    }

    const bool was_aside = stepped_aside();
    step_aside_.Evaluate(standing_.in_force);
    if (stepped_aside() && !was_aside) SendClientsAway();
    if (step_aside_.yields_leadership() && Leads()) {
      sleep_.Wake();
      TransferToNextVoter();
    }
    if (IsCatchingUp()) CheckCaughtUp();
  }
  void SendClientsAway() {
    proposals_.FailAllSent(Fate::kLeaderLost);
    proposals_.FailAllWaiting(Fate::kSteppedAside);
    reads_.FailAll(Fate::kSteppedAside);
  }
  void StepAsideForSnapshot() {
    const bool was_aside = stepped_aside();
    step_aside_.OnSnapshotNeeded();
    if (!stepped_aside() || was_aside) return;
    LogGroupDecision("sends its clients away until it has loaded a snapshot and caught up");
    SendClientsAway();
  }
  // The barrier has no deadline. It fails when a load begins, and it cannot pass before the snapshot is loaded.
  void CheckCaughtUpAfterSnapshot() {
    const bool is_due = step_aside_.awaits_snapshot() && leadership_.established && !installing() && !quarantined_;
    if (!is_due || std::exchange(checks_snapshot_, true)) return;
    reads_.Add(UINT64_MAX, [this, needed = step_aside_.snapshots_needed()](Fate fate) {
      checks_snapshot_ = false;
      if (fate == Fate::kApplied) step_aside_.OnCaughtUpAfterSnapshot(needed);
    });
  }
  // Without a leader, there is nothing to catch up with, and the clients are told "no leader" anyway.
  bool IsCatchingUp() const { return step_aside_.catching_up() && leadership_.leader.has_value(); }
  // A barrier that took long proves little, because the leader has moved on meanwhile.
  void CheckCaughtUp() {
    if (installing() || quarantined_ || std::exchange(checks_caught_up_, true)) return;
    sleep_.Wake();
    const std::uint64_t lag_max_ns = kCaughtUpElectionTimeouts * options_.core.election_ticks * options_.tick_ns;
    reads_.Add(env_.clock.MonotonicNs() + lag_max_ns, [this](Fate fate) {
      checks_caught_up_ = false;
      if (fate == Fate::kApplied) step_aside_.OnCaughtUp();
    });
    driver_.SchedulePump();
  }
  void EndTransfer(Fate fate) {
    const Transfer transfer = *std::exchange(transfer_, std::nullopt);
    transfer.done(fate);
  }

  // ---- snapshots and the log
  Status CheckSource(const Beginning& start) {
    const std::string where = "the keyspace has what was written up to entry " +
                              std::to_string(env_.machine.applied().value) + ", and the log begins after entry " +
                              std::to_string(start.log_start.value);
    if (snapshots_ == nullptr) return Status::DataLoss(where);
    if (start.alone && !snapshots_->Find(start.log_start)) {
      return Status::DataLoss(
          where + "; there is no other member to get the rest from" +
          (options_.group == GroupId(1)
               ? ": try `quorate recover --force --data-dir DIR`, or restore a backup with `quorate snapshot restore`"
               : ""));
    }
    LogWarn(where + ": loading a snapshot before anything is served");
    return Status::Ok();
  }

  std::optional<consensus::SnapshotMeta> MetaNow() const override {
    if (installing() || MayBeginInstalling() || quarantined_) return std::nullopt;
    return driver_.core().MetaAt(env_.machine.applied());
  }
  bool WaitsForSpace() const { return installing() && snapshots_->waits_for_space(); }
  bool LogFollows(LogIndex last) const override { return last >= release_.start(); }
  std::string WhyNot(LogIndex last, bool wanted) const override {
    if (WaitsForSpace()) return "the disk is full";
    if (step_aside_.health().blocks) return "the disk hangs";  // Creating the file would block this thread.
    const LogIndex need = driver_.installer().wanted();
    if (NeedsSnapshotApproval() && !snapshot_approved_) return "it may not fit into memory";
    if (step_aside_.paused() && !need) return "this node lacks memory";
    if (need) return last >= need ? "" : "the log begins later";
    if (installing()) return "another one is being installed";
    return wanted || last <= driver_.decided() ? "it is not needed any more" : "";
  }
  void SendFrame(ReplicaId to, Bytes payload) override { Send(to, SnapshotFrame{std::move(payload)}); }
  bool IsCongested(ReplicaId to) const override { return env_.transport.IsCongested(to); }
  void OnSent(ReplicaId to, const consensus::SnapshotMeta& meta, bool delivered) override {
    if (peers_.TakeSnapshotAsked(to)) driver_.Step(consensus::SnapshotSent{to, meta, delivered});
  }
  void OnOffered(ReplicaId from, LogIndex last, std::uint64_t size_bytes) override {
    // The index of small keys can take more memory than the keys take in the file.
    const bool surely_fits = !options_.memory_left_bytes || size_bytes <= options_.memory_left_bytes() / 2;
    large_offer_ = surely_fits ? LogIndex() : last;
    if (from == leadership_.leader && last > driver_.decided()) StepAsideForSnapshot();
  }
  // A keyspace that was lost takes a snapshot without the core's knowledge as long as the log contains all of it; the
  // core decides on one that goes further.
  void OnArrived(ReplicaId from, const consensus::SnapshotMeta& meta) override {
    const bool contained = driver_.installer().wanted() && meta.last <= driver_.decided();
    driver_.SnapshotArrived(meta);
    standing_.arrived = std::max(standing_.arrived, meta.last);
    if (!contained) driver_.Step(consensus::SnapshotReceived{from, meta});
  }

  // The core may have replaced its log by a snapshot, and nobody has taken the Ready yet that says so: its log then
  // starts above what the machine has.
  bool MayBeginInstalling() const { return standing_.arrived > env_.machine.applied() && driver_.core().HasReady(); }

  std::optional<LogIndex> SlowestLive() const {
    std::optional<LogIndex> slowest;
    if (const LogIndex needed = peers_.FirstNeededByVoter(env_.clock.MonotonicNs())) slowest = needed.Prev();
    for (const auto& [id, progress] : progress()) {
      if (progress.live && (!slowest || progress.match < *slowest)) slowest = progress.match;
    }
    return slowest;
  }

  // A voter lags if it lacks an entry that was already decided at the previous sweep.
  void AnnounceLaggingVoter(std::uint64_t now_ns) {
    const LogIndex decided_before = std::exchange(decided_at_sweep_, driver_.decided());
    if (!Leads()) return;

    LogIndex first_needed;
    for (const auto& [id, progress] : progress()) {
      const bool lags = progress.live && progress.match < decided_before && Contains(standing_.in_force.voters, id);
      if (lags && (!first_needed || progress.match < first_needed)) first_needed = progress.match.Next();
    }
    if (!first_needed && !peers_.FirstNeededByVoter(now_ns)) return;

    peers_.OnKeepLog(first_needed, now_ns);
    for (const ReplicaId voter : standing_.in_force.voters) {
      if (driver_.linked(voter)) Send(voter, KeepLog{first_needed});
    }
  }

  // A release may remove snapshot files, which would block this thread while the disk hangs.
  bool MayRelease() const {
    return snapshots_ != nullptr && !installing() && !MayBeginInstalling() && !step_aside_.health().blocks;
  }

  void ReleaseLog() {
    if (!MayRelease()) return;
    const LogIndex flushed =
        QUORATE_BUG(replica_release_above_flushed) ? env_.machine.applied() : env_.machine.flushed();
    if (!release_.Worth(flushed)) return;
    const LogIndex before = release_.start();
    const std::optional<LogRelease::Point> point = release_.Decide(flushed, SlowestLive(), snapshots_->under_way());
    if (point) Release(before, *point);
  }

  void Release(LogIndex before, const LogRelease::Point& point) {
    env_.log.Release(options_.group, driver_.core().MetaAt(point.covered), point.keep_from);
    if (release_.start() > before) {
      driver_.Step(consensus::SnapshotTaken{driver_.core().MetaAt(release_.start())});
    }
    snapshots_->RemoveUpTo(env_.machine.flushed());
  }

  // ---- time
  std::uint64_t Deadline(std::uint64_t deadline_ns) const {
    const std::uint64_t latest = env_.clock.MonotonicNs() + options_.request_timeout_ns;
    return deadline_ns == 0 || deadline_ns > latest ? latest : deadline_ns;
  }
  // What waits for a leader, or for its flushing, is tried again with every tick.
  std::uint64_t TicksToRest() const {
    if (proposals_.has_waiting() || !dispatch_.forwarded.empty() || dispatch_.refused) return 1;
    return driver_.core().NextDeadline().value_or(Ticks(kTicksBetweenSweeps)).value;
  }

  bool IsIdle() const override {
    return proposals_.size() == 0 && reads_.size() == 0 && dispatch_.forwarded.empty() && !transfer_ && !installing() &&
           !((quarantined_ || step_aside_.yields_leadership()) && Leads()) && !IsCatchingUp() &&
           !step_aside_.awaits_snapshot() && (!options_.may_sleep || options_.may_sleep());
  }

  void OnSleep(bool asleep) override {
    if (asleep) {
      // A quiet group never writes enough for its next release, which would remove a received or restored snapshot.
      if (MayRelease()) snapshots_->RemoveUpTo(env_.machine.flushed());
      return ticker_.Stop();
    }
    ticker_.Start();
    if (options_.on_wake) options_.on_wake();
  }
  // A pump is on its way.
  void Tick(std::uint64_t ticks) {
    ticks_unswept_ += ticks;
    dispatch_.leader_silent_ticks += ticks;
    if (busy_peers_.OnTicks(ticks, leadership_, standing_.in_force)) {
      driver_.StepInPump(consensus::Wake{});
      if (leadership_.leader != options_.core.self) Send(*leadership_.leader, Rouse{});  // It may answer NotLeading.
    }
    for (; ticks > 0; --ticks) driver_.StepInPump(consensus::Tick{});
  }
  void OnRing(std::uint64_t ticks) {
    driver_.SchedulePump();
    if (ticks_unswept_ + ticks >= kTicksBetweenSweeps) Sweep(env_.clock.MonotonicNs());
    Tick(ticks);
    ticks_unswept_ %= kTicksBetweenSweeps;
    sleep_.OnTicks(ticks);
    dispatch_.refused = false;
  }

  void Sweep(std::uint64_t now) {
    // The new leader may have committed these proposals already. This member finds out only when its disk returns.
    if (AwaitsFormerLeader() && step_aside_.health().blocks) {
      dispatch_.grace_ends_ns = now + options_.core.election_ticks * options_.tick_ns;
    }
    if (AwaitsFormerLeader() && dispatch_.grace_ends_ns <= now) proposals_.FailAllSent(Fate::kLeaderLost);
    proposals_.Expire(now);
    dispatch_.forwarded.Expire(now, options_.request_timeout_ns);
    reads_.Expire(now, leadership_.leader.has_value(), options_.core.election_ticks * options_.tick_ns);
    if (transfer_ && transfer_->deadline_ns <= now) EndTransfer(Fate::kTimedOut);
    // A leader serves nothing while it lacks a snapshot or the space to load one, so it lets another member lead.
    const bool lacks_snapshot = driver_.installer().wanted() && !driver_.installer().has_source();
    // Such a leader cannot send a snapshot either, which a Zab leader may have to do before it becomes established.
    const bool synchronizing = leadership_.role == consensus::Role::kLeader && !was_established_;
    if ((lacks_snapshot || WaitsForSpace() || quarantined_) && (Leads() || synchronizing)) TransferToNextVoter();
    if (step_aside_.degraded() || step_aside_.paused() || IsCatchingUp()) StepAsideIfNeeded();
    AnnounceLaggingVoter(now);
    ReleaseLog();
  }

  // Each attempt picks another of the most advanced voters with the best disks. A voter may be unable to take over, or
  // may have the same problem and transfer back. Each group starts at another voter, so that a node's groups spread
  // over its peers.
  void TransferToNextVoter() {
    std::vector<ReplicaId> voters = standing_.in_force.voters;
    std::erase_if(voters, [this](ReplicaId voter) {
      return voter == options_.core.self || !driver_.linked(voter) || FitnessOf(voter) == LeaderFitness::kUnfit;
    });
    if (voters.empty()) return;
    std::map<ReplicaId, PeerProgress> peers = progress();
    const auto rank = [&](ReplicaId voter) {
      const bool ignores_lag = QUORATE_BUG(replica_transfer_ignores_lag);
      const LogIndex reached = ignores_lag ? LogIndex() : std::min(peers[voter].match, driver_.decided());
      const bool has_memory = FitnessOf(voter) != LeaderFitness::kLacksMemory;
      return std::tuple(step_aside_.health().of_peer(voter).proven, !IsDegraded(voter), has_memory, reached);
    };
    const auto best_rank = rank(std::ranges::max(voters, {}, rank));
    std::erase_if(voters, [&](ReplicaId voter) { return rank(voter) < best_rank; });
    const std::uint64_t turn = options_.group.value + transfer_attempts_++;
    LogGroupDecision("gives up leadership, because this replica cannot serve");
    driver_.Step(consensus::TransferLeadership{voters[turn % voters.size()]});
  }

  void LogGroupDecision(const std::string& text) const {
    LogDecision("group " + std::to_string(options_.group.value) + " " + text);
  }

  const GroupOptions options_;
  const DriverEnv env_;
  const Incarnation incarnation_;
  Driver driver_;
  Proposals proposals_;
  std::vector<Executed> answers_;  // for the end of this turn
  Reads reads_;
  LogRelease release_;
  Peers peers_;
  Standing standing_;
  consensus::Leadership leadership_;
  std::uint64_t had_leader_ns_ = env_.clock.MonotonicNs();  // When a leader was last lost, or this replica started.
  std::optional<Transfer> transfer_;
  Dispatching dispatch_;
  LogIndex applied_seen_;
  LogIndex decided_at_sweep_;
  std::int64_t last_write_wall_ns_ = 0;
  LogIndex contradicted_at_;  // See GroupStatus.
  HashHistory hashes_;
  bool quarantined_ = false;
  StepAsideRule step_aside_{options_.core.self};
  LogIndex large_offer_;  // The end of the last offered snapshot, if that may not fit into memory.
  bool snapshot_approved_ = false;
  bool delays_campaigns_ = false;
  bool checks_caught_up_ = false;  // The read barrier of CheckCaughtUp is in flight.
  bool checks_snapshot_ = false;   // So is that of CheckCaughtUpAfterSnapshot.
  bool was_established_ = false;   // In this term. Unlike leadership_.established, it stays set during a transfer.
  std::uint64_t transfer_attempts_ = 0;
  std::uint64_t messages_dropped_ = 0;
  std::uint64_t read_barriers_ = 0;
  std::uint64_t ticks_unswept_ = 0;
  BusyPeers busy_peers_{options_};
  Ticker ticker_{GridOf(options_), env_.executor, env_.clock, [this](std::uint64_t ticks) { OnRing(ticks); }};
  Quiescer sleep_{options_.core.self, options_.sleep_after_ticks, driver_, *this};
  std::unique_ptr<Snapshots> snapshots_;
};

// What contradicts itself would be executed wrongly; nothing is started on it.
Status CheckRecovered(const consensus::Recovered& recovered, LogIndex applied) {
  const LogIndex end = recovered.log.empty() ? recovered.snapshot.last : recovered.log.back().index;
  if (applied <= end) return Status::Ok();
  return Status::DataLoss("the keyspace has executed entry " + std::to_string(applied.value) +
                          ", and the log ends with entry " + std::to_string(end.value) +
                          ": it has lost what was durable. This member must not go on under its id; replace it");
}

Beginning Examine(const consensus::Recovered& recovered, ReplicaId self) {
  Beginning start;
  start.log_start = recovered.snapshot.last;
  start.alone =
      recovered.snapshot.members.voters == std::vector<ReplicaId>{self} && recovered.snapshot.members.outgoing.empty();
  start.log_end = {recovered.snapshot.ballot.number, recovered.snapshot.last};
  for (const consensus::Entry& entry : recovered.log) {
    if (entry.kind == consensus::EntryKind::kMembership) start.alone = false;
    start.log_end.Include(entry);
    if (entry.index <= recovered.applied) {
      if (entry.kind == consensus::EntryKind::kCommand) start.last_command = entry.payload;
      start.applied.emplace_back(entry.index, entry.payload.size() + ApplyQueue::kEntryOverheadBytes);
    }
  }
  return start;
}

}  // namespace

Result<std::unique_ptr<Group>> Group::Start(GroupOptions options, wal::Journal& log, env::Transport& transport,
                                            env::Executor& executor, const env::Clock& clock, StateMachine& machine) {
  consensus::Recovered recovered = log.TakeRecovered(options.group);
  RETURN_IF_ERROR(CheckRecovered(recovered, machine.applied()));
  recovered.applied = std::max(machine.applied(), recovered.snapshot.last);
  const Beginning start = Examine(recovered, options.core.self);
  Result<std::unique_ptr<consensus::Core>> core =
      consensus::MakeCore(options.protocol, options.core, std::move(recovered));
  if (!core.ok()) return core.status();
  const DriverEnv env{options.group, log, transport, executor, clock, machine};
  auto group =
      std::make_unique<GroupImpl>(std::move(options), env, *std::move(core), start.log_start, log.incarnation());
  RETURN_IF_ERROR(group->Begin(start));
  return std::unique_ptr<Group>(std::move(group));
}

}  // namespace quorate::replica
