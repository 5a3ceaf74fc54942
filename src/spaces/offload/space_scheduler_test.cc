// Tests when n1 moves its spaces to worker threads and back, and what the main thread learns about them meanwhile.
#include "spaces/offload/space_scheduler.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "spaces/replicas/replica_testing.h"
#include "worker/main_thread_hub.h"

namespace quorate::spaces {
namespace {

class SpaceSchedulerTest : public LocalReplicaTest {
 protected:
  using Counts = std::vector<std::size_t>;

  explicit SpaceSchedulerTest(std::uint64_t share_percent_max = 100)
      : LocalReplicaTest([share_percent_max](SpaceManagerOptions& options) {
          options.has_workers = true;
          options.backlog_bytes = 50'000;
          options.offload = {0, 100, share_percent_max, 3};
        }) {
    node(1).backends->SetWorkers({&world_.worker, &world_.worker});
    replicas(1).AddObserver(&events_);
    Write(a_);
  }
  // Writes through n4, because a client of n1 would pin the space.
  void Write(GroupId group, std::size_t bytes = 1) { ASSERT_EQ(Put(4, group, "k", std::string(bytes, 'v')), "ok"); }
  void Tick(int ticks = 1) {
    for (; ticks > 0; --ticks) {
      for (const auto& [group, reads] : reads_per_tick_) {
        for (int i = 0; i < reads && replica(1, group) != nullptr; ++i) replica(1, group)->CountRead();
      }
      RunMs(100);
    }
  }
  worker::Strand& strand() { return replica(1, a_)->strand(); }
  int TicksUntilOffloaded() {  // Gives up at 8.
    int ticks = 0;
    for (; ticks < 8 && !strand().offloaded(); ++ticks) Tick();
    return ticks;
  }
  Counts PerWorker() { return node(1).backends->offload_counts().spaces_per_reactor; }
  std::uint64_t Offloads() { return node(1).backends->offload_counts().offloads; }
  worker::MainThreadHub& hub(GroupId group) { return *node(1).backends->OpenHandle(group).hub; }

  std::map<GroupId, int> reads_per_tick_ = {{a_, 40}};  // The moving average reaches 100 per second in one tick.
};

TEST_F(SpaceSchedulerTest, BusySpaceMovesToTheThreadOfItsClientsAndReturnsWhenIdle) {
  hub(a_).client_reactor = 2;
  EXPECT_EQ(TicksUntilOffloaded(), 1);
  Tick(5);
  EXPECT_EQ(PerWorker(), (Counts{0, 1}));
  EXPECT_EQ(hub(a_).preferred_reactor, 2u);
  EXPECT_FALSE(replica(1, a_)->stats().quiesced);
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(replica(1, a_)->MeasureLoad()) << "even without load";
  ASSERT_TRUE(Soon([this] { return !strand().offloaded(); }));
  EXPECT_EQ(hub(a_).preferred_reactor, 0u);
  EXPECT_EQ(TicksUntilOffloaded(), 1) << "no cooldown, because nothing needed the space";
}

TEST_F(SpaceSchedulerTest, ReclaimedOrPinnedSpaceStaysOnTheMainThreadForTheCooldown) {
  Tick(2);
  strand().Reclaim();
  EXPECT_EQ(PerWorker(), (Counts{0, 0}));
  EXPECT_EQ(TicksUntilOffloaded(), 4);
  std::shared_ptr<const void> pin = strand().Pin();
  Tick(5);
  EXPECT_EQ(hub(a_).preferred_reactor, 1u) << "the connections stay where they are";
  pin.reset();
  EXPECT_EQ(TicksUntilOffloaded(), 3);
  EXPECT_EQ(Offloads(), 3u);
}

TEST_F(SpaceSchedulerTest, MainThreadSeesAnOffloadedSpaceAsOfItsLastReport) {
  const auto observed = [&local = *replica(1, a_)] {
    return std::vector{local.stats().applied.value, local.size_bytes(), local.backlog_bytes(), local.requests(),
                       local.hashes().points.at(0).hash};
  };
  Tick(2);
  const std::vector<std::uint64_t> before = observed();
  events_ = {};
  Write(a_);
  EXPECT_EQ(observed(), before);
  Tick();
  const std::vector<std::uint64_t> reported = observed();
  EXPECT_EQ(events_.reports, 1);
  EXPECT_EQ(events_.applies, 0);
  strand().Reclaim();
  EXPECT_EQ(observed(), reported);
  Tick(2);
  EXPECT_EQ(events_.applies, 1);
}

TEST_F(SpaceSchedulerTest, OffloadedSpaceIsMeasuredAndFlushedOnItsWorker) {
  Tick(2);
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 10; ++i) Write(a_, 5'100);
    Tick(6);
    EXPECT_LT(replica(1, a_)->backlog_bytes(), 50'000u);
  }
  EXPECT_GT(replica(1, a_)->load(), 0u);
  EXPECT_EQ(Offloads(), 1u);
}

TEST_F(SpaceSchedulerTest, SpaceIsReclaimedForItsOwnRowALinkChangeAndAWithdrawal) {
  Tick();
  ASSERT_EQ(TextOf(PutRow(context(1).table().policy())), "ok");
  EXPECT_TRUE(strand().offloaded());
  ASSERT_EQ(TextOf(PutRow(*row(a_))), "ok");
  EXPECT_EQ(TicksUntilOffloaded(), 4);
  Disconnect(1, {5});
  EXPECT_EQ(TicksUntilOffloaded(), 4);
  replicas(1).Withdraw(a_, Replica::Withdrawal::kDeleted);
  EXPECT_EQ(TicksUntilOffloaded(), 8);
}

TEST_F(SpaceSchedulerTest, SpaceThatStopsBeingSteadyIsReclaimedUntilItIsSteadyAgain) {
  Tick();
  replica(1, a_)->SaveFinalSnapshot([](const Status&) {});
  Tick();
  EXPECT_EQ(TicksUntilOffloaded(), 8);
  saves_.at(0)({});
  EXPECT_EQ(TicksUntilOffloaded(), 1);
}

TEST_F(SpaceSchedulerTest, SpaceWithAnOpenTransactionIsNotOffloaded) {
  PrepareTransaction();
  EXPECT_EQ(TicksUntilOffloaded(), 8);
}

TEST_F(SpaceSchedulerTest, SpaceIsReclaimedFromAWorkerThatMissesATick) {
  env::ManualExecutor stalled;
  node(1).backends->SetWorkers({&stalled});
  Tick(2);
  EXPECT_TRUE(strand().offloaded());
  EXPECT_EQ(replica(1, a_)->stats().revision, 2);
  Tick();
  EXPECT_FALSE(strand().offloaded());
  EXPECT_EQ(events_.reports, 0);
  node(1).backends->SetWorkers({});
}

TEST_F(SpaceSchedulerTest, SpacesAreAssignedAgainWhenTheWorkersChange) {
  hub(a_).client_reactor = 2;
  Tick();
  node(1).backends->SetWorkers({&world_.worker});
  EXPECT_EQ(TicksUntilOffloaded(), 4);
  EXPECT_EQ(PerWorker(), Counts{1});
}

TEST_F(SpaceSchedulerTest, OffloadedSpaceWhoseRowIsErasedStopsAndReleasesItsBackend) {
  Tick();
  const std::weak_ptr<worker::Strand> shared = strand().weak_from_this();
  ASSERT_EQ(TextOf(Call(context(1), &SpaceContext::Erase, *row(a_))), "ok");
  EXPECT_EQ(PerWorker(), (Counts{0, 0}));
  EXPECT_TRUE(RunUntil([&] { return shared.expired(); }, 5 * kSecond));
}

TEST_F(SpaceSchedulerTest, SpaceMovesToAWorkerThatHasBecomeIdle) {
  const GroupId b = CreateSpace("b", {"n1"}), c = CreateSpace("c", {"n1"});
  for (const GroupId group : {a_, b, c}) Write(group);
  reads_per_tick_ = {{a_, 100}, {b, 50}, {c, 50}};
  Tick(4);
  EXPECT_EQ(PerWorker(), (Counts{1, 2}));
  reads_per_tick_.erase(a_);
  Tick(14);
  EXPECT_EQ(PerWorker(), (Counts{1, 1}));
}

TEST_F(SpaceSchedulerTest, BackendIsHeldOnlyWhileTheSpaceIsBusyAndAnIdleSpaceIsForgotten) {
  struct : forwarding::FairMux::Receiver {
    void OnMessage(NodeId, GroupId, const Bytes&) override {}
    void OnNodeLost(NodeId) override {}
  } receiver;
  forwarding::ForwardingContext shared{context(2), replicas(2), receiver};
  forwarding::SpaceBackend space(shared, a_);  // It has no route, so it is never offloaded.
  std::string states;  // After each tick: forgotten (-), measured (m) or held (h). A "+" opens the backend.
  forwarding::SpaceScheduler scheduler(shared, [&](GroupId) -> forwarding::SpaceBackend& {
    states += '+';
    return space;
  });
  scheduler.Track(*replica(2, a_));
  EXPECT_TRUE(scheduler.idle()) << "there are no workers";
  scheduler.SetWorkers({&world_.worker});
  for (const int reads : {0, 0, -1, 1, -1, -1, -1, 39, 11, 10, -1, -1, -1, 40}) {  // -1 means no activity at all.
    if (reads >= 0) scheduler.Track(*replica(2, a_));
    for (int i = 0; i < reads; ++i) replica(2, a_)->CountRead();
    scheduler.Tick();
    states += scheduler.idle() ? '-' : space.NewReference().use_count() > 2 ? 'h' : 'm';
  }
  EXPECT_EQ(states, "mm-mmm-m+hhhhm+h");
}

class DominantSpaceTest : public SpaceSchedulerTest {
 protected:
  DominantSpaceTest() : SpaceSchedulerTest(95) {}
};

TEST_F(DominantSpaceTest, SpaceIsOffloadedOnlyOnceTheDefaultSpaceIsBusyToo) {
  EXPECT_EQ(TicksUntilOffloaded(), 8);
  for (int i = 0; i < 40; ++i) backend(1, coord::kSystemGroup).ReadBarrier({}, [](const Status&) {});
  EXPECT_EQ(TicksUntilOffloaded(), 1);
}

}  // namespace
}  // namespace quorate::spaces
