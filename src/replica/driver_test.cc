// The driver's order of writing, sending and applying, shown with a core that says what the test tells it to.
#include "replica/driver.h"

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "env/fake_environment.h"
#include "replica/group_testing.h"
#include "replica/peer_message.h"
#include "replica/quiescer.h"

namespace quorate::replica {
namespace {

using consensus::Entry;
using consensus::Ready;

class QueueExecutor final : public env::Executor {
 public:
  void Post(std::function<void()> task) override { tasks_.push_back(std::move(task)); }
  env::TimerId After(std::uint64_t, std::function<void()>) override { return 1; }
  void Cancel(env::TimerId) override {}
  void Run() {
    while (!tasks_.empty()) {
      std::function<void()> task = std::move(tasks_.front());
      tasks_.pop_front();
      task();
    }
  }

 private:
  std::deque<std::function<void()>> tasks_;
};

class ManualLog final : public wal::Log {
 public:
  Incarnation incarnation() const override { return Incarnation(1); }
  bool fresh() const override { return true; }
  std::uint64_t found() const override { return 0; }
  std::uint64_t position() const override { return 0; }
  consensus::Recovered TakeRecovered(GroupId) override { return {}; }
  void Begin(GroupId, Bytes, std::function<void()>) override {}
  void End(GroupId, std::function<void()>) override {}
  std::map<GroupId, Bytes> groups() const override { return {}; }
  std::vector<GroupId> Laggards() const override { return {}; }
  std::uint64_t queued_bytes() const override { return 0; }
  void Submit(GroupId, consensus::WriteBatch, std::function<void()> done) override { done_.push_back(std::move(done)); }
  void Load(GroupId, consensus::LoadLog, std::function<void(std::vector<Entry>)> done) override { done({}); }
  bool waits_for_disk() const override { return !done_.empty(); }
  void Sync(std::function<void()> done) override { done_.push_back(std::move(done)); }
  Status Close() override { return Status::Ok(); }
  void Release(GroupId, const consensus::SnapshotMeta&, LogIndex) override {}
  LogIndex first(GroupId) const override { return LogIndex(1); }
  LogIndex last(GroupId) const override { return {}; }
  std::uint64_t bytes() const override { return 0; }
  bool low_on_room() const override { return false; }
  wal::LogStats stats() const override { return {}; }
  void CompleteOne() {
    std::function<void()> done = std::move(done_.front());
    done_.pop_front();
    done();
  }

 private:
  std::deque<std::function<void()>> done_;
};

class RecordingTransport final : public env::Transport {
 public:
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId peer, Bytes frame) override {
    const auto message = DecodePeerMessage(GroupId(1), frame);
    sent.push_back(std::to_string(peer.value) + ":" + std::get<CoreMessage>(*message).payload.ToString());
  }
  std::vector<std::string> sent;
};

class ScriptedCore final : public consensus::Core {
 public:
  const consensus::Traits& traits() const override { return traits_; }
  void Step(consensus::Event event) override { events.push_back(std::move(event)); }
  bool HasReady() const override { return !ready.empty(); }
  Ready TakeReady() override {
    Ready next = std::move(ready.front());
    ready.pop_front();
    return next;
  }
  std::optional<Ticks> NextDeadline() const override { return std::nullopt; }
  consensus::SnapshotMeta MetaAt(LogIndex index) const override {
    return {.id = 0, .last = index, .ballot = {}, .members = {}};
  }
  void Inspect(consensus::Inspector&) const override {}
  void CheckInvariants() const override {}
  std::unique_ptr<Core> Clone() const override { return nullptr; }
  std::uint64_t Fingerprint() const override { return 0; }

  consensus::Traits traits_{.name = "scripted"};
  std::deque<Ready> ready;
  std::vector<consensus::Event> events;
};

class SilentListener final : public DriverListener {
 public:
  void OnExecuted(const Entry& entry, std::unique_ptr<Outcome>) override { executed.push_back(entry.index.value); }
  void OnReadReady(ReadId, LogIndex) override {}
  void OnReadFailed(ReadId id) override { failed_read = id; }
  void OnProposalFailed(const consensus::Failed&) override {}
  void OnLeadership(const consensus::Leadership&) override {}
  void OnMembership(const consensus::Membership&) override {}
  void OnDecided(const std::vector<Entry>&) override {}
  void OnMembershipDecided(const consensus::Membership&) override { ++memberships; }
  void OnLogRestarted(LogIndex start) override { log_start = start; }
  void OnSendSnapshot(ReplicaId) override {}
  void OnForgetful(ReplicaId peer) override { forgetful = peer; }
  void OnFailure(const Status& status) override { failure = status; }
  void BeforePump() override { ++pumps; }
  void AfterPump(LogIndex) override {}
  std::vector<std::uint64_t> executed;
  int memberships = 0;
  int pumps = 0;
  LogIndex log_start;
  Status failure;
  ReadId failed_read;
  ReplicaId forgetful;
};

class NoHost final : public SnapshotHost {
 public:
  std::optional<consensus::SnapshotMeta> MetaNow() const override { return std::nullopt; }
  bool LogFollows(LogIndex) const override { return true; }
  std::string WhyNot(LogIndex, bool) const override { return ""; }
  void SendFrame(ReplicaId, Bytes) override {}
  void OnSent(ReplicaId, const consensus::SnapshotMeta&, bool) override {}
  void OnArrived(ReplicaId, const consensus::SnapshotMeta&) override {}
};

class DriverTest : public ::testing::Test {
 protected:
  explicit DriverTest(std::uint64_t log_start = 0) { Begin(log_start); }
  void Begin(std::uint64_t log_start) {
    driver_.reset();
    auto core = std::make_unique<ScriptedCore>();
    core_ = core.get();
    driver_ = std::make_unique<Driver>(DriverEnv{GroupId(1), log_, transport_, executor_, clock_, machine_},
                                       std::move(core), LogIndex(log_start), listener_);
    snapshots_ = std::make_unique<FakeSnapshots>(host_, machine_, files_, network_, executor_, ReplicaId(1));
    snapshots_->hold_loads = true;
    driver_->UseSnapshots(snapshots_.get());
    driver_->SetLink(ReplicaId(2), LinkId(7));
    executor_.Run();
  }
  void Emit(Ready ready) {
    core_->ready.push_back(std::move(ready));
    driver_->SchedulePump();
    executor_.Run();
  }
  static consensus::Outbound To2(const char* text, std::uint64_t after, std::uint64_t link = 0) {
    return {ReplicaId(2), Bytes(std::string(text)), PersistSeq(after), LinkId(link)};
  }
  static Ready Writing(std::uint64_t seq, std::vector<consensus::Outbound> outbound) {
    Ready ready;
    ready.write.emplace();
    ready.write->seq = PersistSeq(seq);
    ready.outbound = std::move(outbound);
    return ready;
  }
  static Ready Deciding(std::uint64_t first, std::uint64_t last,
                        consensus::EntryKind kind = consensus::EntryKind::kCommand) {
    Ready ready;
    for (std::uint64_t i = first; i <= last; ++i) {
      ready.decided.push_back(Entry{LogIndex(i), {}, kind, {}, Bytes(std::to_string(i))});
    }
    return ready;
  }
  static consensus::SnapshotMeta Meta(std::uint64_t last) {
    consensus::SnapshotMeta meta;
    meta.last = LogIndex(last);
    return meta;
  }
  static Ready Installing(std::uint64_t seq, std::uint64_t last) {
    Ready ready = Writing(seq, {});
    ready.write->ops.push_back(consensus::InstallSnapshot{Meta(last)});
    return ready;
  }
  void PutFile(std::uint64_t last, bool damaged = false) {
    files_.files[last] = {Meta(last), {{last, "from the snapshot"}}, damaged};
  }
  void FinishLoad() {
    ASSERT_TRUE(snapshots_->held);
    std::exchange(snapshots_->held, nullptr)();
    executor_.Run();
  }
  std::uint64_t AppliedTold() const {
    std::uint64_t told = 0;
    for (const consensus::Event& event : core_->events) {
      if (const auto* applied = std::get_if<consensus::Applied>(&event)) told = applied->upto.value;
    }
    return told;
  }
  bool PersistedWasStepped(std::uint64_t seq) const {
    for (const consensus::Event& event : core_->events) {
      const auto* persisted = std::get_if<consensus::Persisted>(&event);
      if (persisted != nullptr && persisted->upto == PersistSeq(seq)) return true;
    }
    return false;
  }

  QueueExecutor executor_;
  env::ManualClock clock_;
  ManualLog log_;
  RecordingTransport transport_;
  FakeMachine machine_;
  FakeSnapshotFiles files_;
  FakeSnapshotNetwork network_;
  NoHost host_;
  SilentListener listener_;
  ScriptedCore* core_ = nullptr;
  std::unique_ptr<Driver> driver_;
  std::unique_ptr<FakeSnapshots> snapshots_;
};

using Sent = std::vector<std::string>;

TEST_F(DriverTest, AMessageLeavesOnlyAfterTheBatchItNamesIsDurable) {
  Emit(Writing(1, {To2("vote", 1), To2("append", 0)}));
  EXPECT_EQ(transport_.sent, Sent{"2:append"});
  EXPECT_FALSE(PersistedWasStepped(1));
  log_.CompleteOne();
  executor_.Run();
  EXPECT_EQ(transport_.sent, (Sent{"2:append", "2:vote"}));
  EXPECT_TRUE(PersistedWasStepped(1));
}

TEST_F(DriverTest, EachMessageWaitsForItsOwnBatch) {
  Emit(Writing(1, {To2("first", 1)}));
  Emit(Writing(2, {To2("second", 2)}));
  log_.CompleteOne();
  executor_.Run();
  EXPECT_EQ(transport_.sent, Sent{"2:first"});
  log_.CompleteOne();
  executor_.Run();
  EXPECT_EQ(transport_.sent, (Sent{"2:first", "2:second"}));
}

TEST_F(DriverTest, OnAFifoLinkNothingOvertakesAHeldMessage) {
  core_->traits_.needs_fifo_links = true;
  Emit(Writing(1, {To2("first", 1), To2("second", 0)}));
  EXPECT_TRUE(transport_.sent.empty());
  log_.CompleteOne();
  EXPECT_EQ(transport_.sent, (Sent{"2:first", "2:second"}));
}

TEST_F(DriverTest, MarkedMessageOvertakesOnlyWhileAcksAreDelayed) {
  core_->traits_.needs_fifo_links = true;
  driver_->DelayAcksAbove(0);
  consensus::Outbound heartbeat = To2("heartbeat", 0);
  heartbeat.may_overtake = true;
  Ready following = Writing(1, {To2("first ack", 1), heartbeat});
  following.leadership.emplace().established = true;
  Emit(std::move(following));
  log_.CompleteOne();
  EXPECT_EQ(transport_.sent, (Sent{"2:first ack", "2:heartbeat"}));

  transport_.sent.clear();
  machine_.cold.insert(1);
  Emit(Deciding(1, 1));
  Emit(Writing(2, {To2("second ack", 2), heartbeat}));
  log_.CompleteOne();
  EXPECT_EQ(transport_.sent, Sent{"2:heartbeat"});

  machine_.Warm();
  executor_.Run();
  EXPECT_EQ(transport_.sent, (Sent{"2:heartbeat", "2:second ack"}));
}

TEST_F(DriverTest, AHeldMessageOfOneLinkIsDroppedWhenTheLinkIsReplaced) {
  Emit(Writing(1, {To2("old session", 1, 7), To2("any session", 1)}));
  driver_->SetLink(ReplicaId(2), LinkId(8));
  log_.CompleteOne();
  EXPECT_EQ(transport_.sent, Sent{"2:any session"});
}

TEST_F(DriverTest, DecidedEntriesAreExecutedInOrderAndAGapIsFatal) {
  Ready ready;
  ready.decided = {Entry{LogIndex(1), {}, consensus::EntryKind::kNoop, {}, {}},
                   Entry{LogIndex(2), {}, consensus::EntryKind::kNoop, {}, {}}};
  Emit(std::move(ready));
  EXPECT_EQ(listener_.executed, (std::vector<std::uint64_t>{1, 2}));
  Ready gap;
  gap.decided = {Entry{LogIndex(4), {}, consensus::EntryKind::kNoop, {}, {}}};
  EXPECT_DEATH(Emit(std::move(gap)), "decided after 2");
}

TEST_F(DriverTest, AnEntryWhoseDataIsColdHoldsExecutionAndNothingElse) {
  machine_.cold = {2};
  Ready ready = Deciding(1, 3);
  ready.outbound = {To2("append", 0)};
  Emit(std::move(ready));
  EXPECT_EQ(listener_.executed, std::vector<std::uint64_t>{1});
  EXPECT_EQ(AppliedTold(), 1u);
  EXPECT_EQ(driver_->decided(), LogIndex(3));
  EXPECT_EQ(driver_->queue().entries(), 2u);
  Emit(Writing(1, {To2("ack", 1), To2("heartbeat", 0)}));
  log_.CompleteOne();
  executor_.Run();
  EXPECT_EQ(transport_.sent, (Sent{"2:append", "2:heartbeat", "2:ack"}));
  machine_.Warm();
  executor_.Run();
  EXPECT_EQ(listener_.executed, (std::vector<std::uint64_t>{1, 2, 3}));
  EXPECT_FALSE(machine_.executed_cold);
  EXPECT_EQ(AppliedTold(), 3u);
  EXPECT_EQ(driver_->queue().bytes(), 0u);
}

TEST_F(DriverTest, ALongReplayIsCutIntoSlices) {
  Emit(Deciding(1, 2 * ApplyQueue::kSliceEntries + 1));
  EXPECT_EQ(listener_.executed.size(), 2 * ApplyQueue::kSliceEntries + 1);
  int told = 0;
  for (const consensus::Event& event : core_->events) told += std::holds_alternative<consensus::Applied>(event) ? 1 : 0;
  EXPECT_EQ(told, 3);
}

TEST(ApplyQueueTest, ExpensiveEntriesEndTheSliceEarly) {
  struct SetClock final : env::Clock {
    std::uint64_t MonotonicNs() const override { return now_ns; }
    std::int64_t WallNs() const override { return 0; }
    std::uint64_t now_ns = 0;
  } clock;
  FakeMachine machine;
  int wakes = 0;
  ApplyQueue queue(machine, clock, LogIndex(), [&wakes] { ++wakes; });
  std::vector<Entry> entries;
  for (std::uint64_t i = 1; i <= 5; ++i) {
    entries.push_back({LogIndex(i), {}, consensus::EntryKind::kCommand, {}, Bytes(std::to_string(i))});
  }
  queue.Push(std::move(entries));
  for (const std::uint64_t applied : {2, 4, 5}) {
    queue.Run([&clock](const Entry&, std::unique_ptr<Outcome>) { clock.now_ns += ApplyQueue::kSliceNs / 2; });
    EXPECT_EQ(machine.applied(), LogIndex(applied));
  }
  EXPECT_EQ(wakes, 2);
}

TEST_F(DriverTest, ASnapshotIsLoadedOnceItsBatchIsDurableAndEntriesWaitForIt) {
  PutFile(10);
  Emit(Deciding(1, 2));
  Emit(Installing(1, 10));
  EXPECT_TRUE(driver_->installer().installing());
  EXPECT_EQ(snapshots_->loads, 0);
  EXPECT_EQ(listener_.log_start, LogIndex(10));
  log_.CompleteOne();
  executor_.Run();
  EXPECT_EQ(snapshots_->loads, 1);
  Emit(Deciding(11, 12));
  EXPECT_EQ(listener_.executed, (std::vector<std::uint64_t>{1, 2}));
  FinishLoad();
  EXPECT_EQ(listener_.executed, (std::vector<std::uint64_t>{1, 2, 11, 12}));
  EXPECT_FALSE(machine_.executed_while_installing);
  EXPECT_EQ(AppliedTold(), 12u);
  EXPECT_EQ(machine_.state.at(10), "from the snapshot");
  EXPECT_FALSE(driver_->installer().installing());
}

TEST_F(DriverTest, WhatASnapshotCoversIsDroppedAlsoWhenItWaitedForItsData) {
  PutFile(10);
  machine_.cold = {2};
  Emit(Deciding(1, 5));
  Emit(Installing(1, 10));
  EXPECT_EQ(driver_->queue().entries(), 0u);
  log_.CompleteOne();
  machine_.Warm();
  executor_.Run();
  EXPECT_EQ(listener_.executed, std::vector<std::uint64_t>{1});
  FinishLoad();
  Emit(Deciding(11, 11));
  EXPECT_EQ(listener_.executed, (std::vector<std::uint64_t>{1, 11}));
}

TEST_F(DriverTest, ASecondSnapshotThatComesDuringALoadIsLoadedAfterIt) {
  PutFile(10);
  PutFile(20);
  Emit(Installing(1, 10));
  log_.CompleteOne();
  executor_.Run();
  Emit(Installing(2, 20));
  log_.CompleteOne();
  executor_.Run();
  Emit(Deciding(21, 21));
  FinishLoad();
  EXPECT_TRUE(listener_.executed.empty());
  FinishLoad();
  EXPECT_EQ(listener_.executed, std::vector<std::uint64_t>{21});
  EXPECT_EQ(snapshots_->loads, 2);
}

TEST_F(DriverTest, AStartBehindTheLogLoadsTheFileOfThisMemberBeforeAnythingIsExecuted) {
  PutFile(10);
  Begin(10);
  Emit(Deciding(11, 11));
  EXPECT_TRUE(listener_.executed.empty());
  FinishLoad();
  EXPECT_EQ(listener_.executed, std::vector<std::uint64_t>{11});
  EXPECT_FALSE(snapshots_->wanted);
}

TEST_F(DriverTest, AStartBehindTheLogWithoutAFileAsksForOneAndTakesItOnlyWhenTheLogContainsIt) {
  Begin(10);
  EXPECT_TRUE(snapshots_->wanted);
  Emit(Deciding(11, 12));
  PutFile(14);
  driver_->SnapshotArrived(Meta(14));
  executor_.Run();
  EXPECT_EQ(snapshots_->loads, 0);
  Emit(Deciding(13, 15));
  FinishLoad();
  EXPECT_EQ(listener_.executed, std::vector<std::uint64_t>{15});
  EXPECT_EQ(AppliedTold(), 15u);
}

TEST_F(DriverTest, AFileThatDoesNotVerifyIsNoReasonToStop) {
  PutFile(10, true);
  Begin(10);
  EXPECT_EQ(snapshots_->loads, 1);
  EXPECT_TRUE(snapshots_->wanted);
  EXPECT_TRUE(driver_->installer().installing());
  EXPECT_TRUE(listener_.failure.ok());
  PutFile(10);
  driver_->SnapshotArrived(Meta(10));
  FinishLoad();
  EXPECT_FALSE(driver_->installer().installing());
}

TEST_F(DriverTest, ALoadThatFailsThoughTheFileIsGoodEndsTheMember) {
  PutFile(10);
  snapshots_->load_failure = Status::Unavailable("input/output error");
  Emit(Installing(1, 10));
  log_.CompleteOne();
  executor_.Run();
  EXPECT_EQ(listener_.failure.message(), "input/output error");
  EXPECT_EQ(snapshots_->loads, 1);
}

TEST_F(DriverTest, MembersAreReportedOnceTheirEntryIsExecuted) {
  machine_.cold = {1};
  Emit(Deciding(1, 1, consensus::EntryKind::kMembership));
  EXPECT_EQ(listener_.memberships, 0);
  machine_.Warm();
  executor_.Run();
  EXPECT_EQ(listener_.memberships, 1);
}

TEST_F(DriverTest, ACallbackOfTheLogThatComesAfterTheDriversEndDoesNothing) {
  Emit(Writing(1, {To2("vote", 1)}));
  driver_.reset();
  log_.CompleteOne();
  EXPECT_TRUE(transport_.sent.empty());
}

TEST_F(DriverTest, FailedReadsForgetfulPeersAndLoadedEntriesAreReported) {
  Ready ready;
  ready.failed_reads = {ReadId(5)};
  ready.forgetful = {ReplicaId(2)};
  ready.load_log = consensus::LoadLog{LogIndex(3), LogIndex(4)};
  Emit(std::move(ready));
  EXPECT_EQ(listener_.failed_read, ReadId(5));
  EXPECT_EQ(listener_.forgetful, ReplicaId(2));
  ASSERT_EQ(core_->events.size(), 1u);
  EXPECT_EQ(std::get<consensus::LogLoaded>(core_->events[0]).first, LogIndex(3));
}

TEST_F(DriverTest, BytesAreUnsyncedUntilTheirBatchIsDurable) {
  for (const std::uint64_t seq : {1, 2}) {
    Ready ready = Writing(seq, {});
    ready.write->ops.assign(seq, consensus::PutEntry{Deciding(100, 100).decided[0]});
    Emit(std::move(ready));
  }
  for (const std::uint64_t bytes : {9, 6}) {
    EXPECT_EQ(driver_->unsynced_bytes(), bytes);
    log_.CompleteOne();
  }
  EXPECT_EQ(driver_->unsynced_bytes(), 0u);
}

TEST_F(DriverTest, SnapshotEmptiesQueueAndIsReportedAsApplied) {
  PutFile(2);
  machine_.cold = {1};
  Emit(Deciding(1, 2));
  Emit(Installing(1, 2));
  EXPECT_EQ(driver_->queue().bytes(), 0u);
  log_.CompleteOne();
  FinishLoad();
  EXPECT_EQ(AppliedTold(), 2u);
  Emit(Deciding(3, 3));
  EXPECT_EQ(AppliedTold(), 3u);
  EXPECT_EQ(listener_.memberships, 1) << "only the snapshot has members";
}

TEST_F(DriverTest, EventsOfOneTurnShareOnePumpThatDestructionCancels) {
  machine_.cold = {1};
  driver_->Step(consensus::Tick{});
  Emit(Deciding(1, 1));
  EXPECT_EQ(listener_.pumps, 1);
  driver_->SchedulePump();
  driver_.reset();
  machine_.Warm();
  executor_.Run();
  EXPECT_EQ(listener_.pumps, 1);
}

TEST_F(DriverTest, HeldMessageIsDroppedIfLinkIsDown) {
  Emit(Writing(1, {To2("vote", 1)}));
  driver_->SetLink(ReplicaId(2), LinkId());
  log_.CompleteOne();
  EXPECT_TRUE(transport_.sent.empty());
}

TEST_F(DriverTest, ApplyQueueSkipsEntriesThatMachineCoversAndIgnoresStaleWakeup) {
  int wakes = 0;
  ApplyQueue queue(machine_, clock_, LogIndex(), [&wakes] { ++wakes; });
  machine_.Install(LogIndex(1), {});
  machine_.cold = {2};
  EXPECT_FALSE(queue.Run(nullptr));
  queue.Push(Deciding(1, 4).decided);
  EXPECT_EQ(queue.entries(), 3u);
  EXPECT_FALSE(queue.Run(nullptr));
  queue.Block(LogIndex(2));
  machine_.Warm();
  machine_.Install(LogIndex(3), {});
  queue.Unblock();
  EXPECT_EQ(queue.entries(), 1u);
  EXPECT_EQ(wakes, 1);
}

// Member 1 of three voters. It starts as the leader, with a link to member 2 only.
class QuiescerTest : public DriverTest, public QuiescerHost {
 protected:
  const consensus::Leadership& leadership() const override { return leadership_; }
  const consensus::Membership& membership() const override { return members_; }
  bool IsIdle() const override { return idle_; }
  void Send(ReplicaId to, const PeerMessage& message) override {
    calls_ += (std::holds_alternative<Lull>(message) ? "lull " : "rouse ") + std::to_string(to.value) + ";";
  }
  void OnSleep(bool quiesced) override { calls_ += quiesced ? "stop;" : "start;"; }

  // Ends a pump, in which the core may have answered. Returns the calls to the host.
  std::string Pump(std::optional<bool> core_agrees = std::nullopt) {
    if (core_agrees.has_value()) quiescer_.OnReady(*core_agrees);
    quiescer_.AfterPump();
    return std::exchange(calls_, {});
  }
  std::string Tick(std::uint64_t ticks, std::optional<bool> core_agrees = true) {
    quiescer_.OnTicks(ticks);
    return Pump(core_agrees);
  }
  std::string Request(int from, std::optional<bool> core_agrees = std::nullopt) {
    quiescer_.OnQuiesceRequest(ReplicaId(from));
    return Pump(core_agrees);
  }
  std::string Link(int peer, bool up) {
    driver_->SetLink(ReplicaId(peer), LinkId(up ? 9 : 0));
    quiescer_.OnLinkChanged(ReplicaId(peer));
    return Pump();
  }

  consensus::Leadership leadership_{consensus::Role::kLeader, {}, ReplicaId(1), true};
  consensus::Membership members_{{ReplicaId(1), ReplicaId(2), ReplicaId(3)}, {}, {}};
  bool idle_ = true;
  std::string calls_;
  Quiescer quiescer_{ReplicaId(1), 10, *driver_, *this};
};

TEST_F(QuiescerTest, LeaderQuiescesAfterIdleTimeAndRetriesAfterHalfOfIt) {
  EXPECT_EQ(Tick(9), "");
  quiescer_.Wake();
  EXPECT_EQ(Tick(9), "");
  EXPECT_EQ(Tick(1, std::nullopt), "");
  ASSERT_EQ(core_->events.size(), 1u);
  EXPECT_EQ(std::get<consensus::Quiesce>(core_->events[0]).away, std::vector{ReplicaId(3)});
  EXPECT_EQ(Tick(4), "");
  EXPECT_EQ(Tick(1), "stop;lull 2;lull 3;");
  EXPECT_EQ(Pump(false), "start;");
  EXPECT_TRUE(std::holds_alternative<consensus::Wake>(core_->events.back()));
  quiescer_.OnTicks(10);
  leadership_.leader = ReplicaId(2);
  EXPECT_EQ(Pump(true), "");
}

TEST_F(QuiescerTest, LeaderWakesIfPeerReturnsOrQuorumIsLost) {
  Tick(10);
  EXPECT_EQ(Link(3, true), "start;");
  Tick(10);
  EXPECT_EQ(Link(3, false), "");
  EXPECT_EQ(Link(2, false), "start;");
  EXPECT_EQ(Tick(10), "");
  quiescer_.OnTicks(10);
  quiescer_.OnReady(true);
  EXPECT_EQ(Link(2, true), "") << "the new link cancels the attempt";
}

TEST_F(QuiescerTest, FollowerQuiescesOnlyIfLeaderAsksAndItIsIdle) {
  leadership_.leader = ReplicaId(2);
  EXPECT_EQ(Tick(10), "");
  EXPECT_TRUE(core_->events.empty());
  EXPECT_EQ(Request(3, true), "rouse 3;");
  EXPECT_EQ(Request(2), "rouse 2;");
  idle_ = false;
  EXPECT_EQ(Request(2, true), "rouse 2;");
  idle_ = true;
  EXPECT_EQ(Request(2, true), "stop;");
  EXPECT_EQ(Request(2), "");
  Quiescer(ReplicaId(1), 0, *driver_, *this).OnQuiesceRequest(ReplicaId(2));
  EXPECT_EQ(calls_, "rouse 2;") << "quiescing is disabled";
}

TEST_F(QuiescerTest, FollowerWakesOnlyForMessagesAndLinkOfItsLeader) {
  leadership_.leader = ReplicaId(2);
  Request(2, true);
  quiescer_.OnMessage(ReplicaId(3));
  EXPECT_EQ(Link(3, true), "");
  for (const char* calls : {"start;", ""}) {
    quiescer_.OnMessage(ReplicaId(2));
    EXPECT_EQ(Pump(), calls);
  }
  Request(2, true);
  EXPECT_EQ(Link(2, false), "start;rouse 2;");
}

TEST_F(QuiescerTest, ReplicaWithoutLeaderQuiescesOnlyWhileIsolated) {
  leadership_.leader.reset();
  EXPECT_EQ(Tick(10), "");
  Link(2, false);
  EXPECT_EQ(Tick(10, false), "stop;");
  EXPECT_EQ(Link(4, true), "start;");
  quiescer_.OnTicks(10);
  leadership_.leader = ReplicaId(2);
  EXPECT_EQ(Pump(true), "");
}

}  // namespace
}  // namespace quorate::replica
