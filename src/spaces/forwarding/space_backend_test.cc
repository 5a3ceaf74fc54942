// Tests when SpaceBackend calls its local replica, when it counts as unused, and how its messages cross threads.
#include "spaces/forwarding/space_backend.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "spaces/forwarding/forwarding_testing.h"

namespace quorate::spaces::forwarding {
namespace {

using SpaceBackendTest = ForwardingTest;

TEST_F(SpaceBackendTest, UpToDateLocalReplicaIsCalledDirectly) {
  Open(2);
  StartGet();
  space_->ReadIfSmall({}, true, RangeOf("k"), Record("small"));
  space_->Admit({}, coord::Privilege::kAdmin,
                [record = Record("admit")](const auto& result) { record(result.status); });
  EXPECT_EQ(trace_, "get: ok, small: ok, admit: ok");
  EXPECT_EQ(replica(2, a_)->stats().reads, 2u);
  const coord::Command erase{{}, coord::DeleteRangeRequest{"k", ""}};
  StartPut();
  space_->ProposeIfSmall({}, erase, Record("erase"));
  space_->ReadBarrier({}, Record("barrier"));
  EXPECT_TRUE(space_->calls().empty());
  EXPECT_EQ(context_->proposal_pool.used, 2 * kRequestOverheadBytes + 2 + coord::EncodeCommand(erase).size());
}

TEST_F(SpaceBackendTest, LocalReplicaBehindAnEarlierReplyCatchesUpBeforeItReads) {
  Open(2);
  world_.stalled = {{1, 2}};
  route().RecordView(NodeId(1), ViewOf(1, Commit(PutOf("k", "v")).index.value));
  StartGet();
  EXPECT_EQ(Trace(), "");
  world_.stalled.clear();
  EXPECT_EQ(Trace(), "get: ok");
  StartGet();
  EXPECT_EQ(trace_, "get: ok");
}

TEST_F(SpaceBackendTest, LateAnswerOfTheFormerLocalReplicaRaisesTheSeenIndex) {
  for (const bool write : {false, true}) {
    Open(2);
    world_.stalled = {{1, 2}};
    Commit(PutOf("k", "v"));
    write ? StartPut() : space_->ReadBarrier({}, Record("barrier"));
    StopServing();
    MoveRoute(1);
    world_.stalled.clear();
    EXPECT_EQ(Trace(), write ? "put: ok" : "barrier: ok");
    EXPECT_EQ(route().seen_index(), machine(1).applied());
    replica(2, a_)->Withdraw(Replica::Withdrawal::kNone);
  }
}

TEST_F(SpaceBackendTest, FailedLocalBarrierIsForwardedOnlyIfTheReplicaHasStopped) {
  Open(2);
  world_.stalled = {{1, 2}};
  space_->ReadIfSmall(Within(kMillisecond), false, RangeOf("k"), Record("get"));
  EXPECT_EQ(Trace(120 * kMillisecond), "get: timed out");
  space_->ReadBarrier({}, Record("barrier"));
  space_->OnReplicaStopping();
  space_->OnApplied();
  replica(2, a_)->host().group().Abandon();
  Accept(1);
  EXPECT_EQ(Trace(), "n1 subscribe, n1 barrier#1");
}

TEST_F(SpaceBackendTest, LocalBarriersCountAgainstTheQuotaAndEndWithTheBackend) {
  Open(2);
  const auto others = Exhaust(context_->request_pool);
  for (int i = 0; i < 9; ++i) space_->ReadBarrier({}, Record(std::to_string(i)));
  StartPut();
  space_.reset();
  EXPECT_EQ(Trace(), "8: too many");
}

TEST_F(SpaceBackendTest, ForwardedReadRequestsABarrierUnlessItIsSerializable) {
  Open(4);
  for (const bool serializable : {false, true}) {
    space_->ReadIfSmall({}, serializable, RangeOf("k"), Record("get"));
    Trace();
    EXPECT_TRUE(last_body_.ends_with(Encode(!serializable, true, RangeOf("k"))));
  }
}

TEST_F(SpaceBackendTest, ViewIsPublishedBeforeAReplyAndAtEachChange) {
  Open(4);
  const worker::MainThreadHub& hub = space_->hub();
  space_->hub().client_reactor = 3;
  context_->on_view = [this, &hub](GroupId) {
    worker::MainThreadHub::View view;
    hub.Refresh(&view);
    Note("view " + std::to_string(view.cluster.revision));
  };
  space_->ReadBarrier({}, Record("barrier"));
  Receive(1, Type::kView);
  Receive(1, Type::kReply, 1, ViewOf(1, 9, 5), Status());
  EXPECT_EQ(Trace(), "view 5, barrier: ok, n1 barrier#1");
  EXPECT_EQ(Tick(), "view 5");
  space_->OnSilent(NodeId(1));
  EXPECT_EQ(Trace(), "view 5, n1 unsubscribe, n2 subscribe");
  EXPECT_EQ(space_->hub().client_reactor, 3u);
}

TEST_F(SpaceBackendTest, ViewListenerIsNotCalledWhileOffloaded) {
  Open(2);
  context_->on_view = [this](GroupId) { Note("view"); };
  space_->OnApplied();
  Receive(4, Type::kSubscribe);
  Offload();
  OnStrand([this] { space_->OnApplied(); });
  EXPECT_EQ(Trace(), "view, n4 view");
}

TEST_F(SpaceBackendTest, BackendIsUnusedThirtyTicksAfterItsLastUse) {
  const auto ticks_until_unused = [this] {
    int ticks = 1;
    while (ticks < 99 && space_->Tick()) ++ticks;
    return ticks;
  };
  Open(4);
  EXPECT_EQ(ticks_until_unused(), 30);
  space_->NewReference();
  EXPECT_EQ(ticks_until_unused(), 30);
  auto reference = space_->NewReference();
  EXPECT_EQ(ticks_until_unused(), 99);
  reference.reset();
  StartPut();
  EXPECT_EQ(ticks_until_unused(), 99);
  space_->calls().DropAll();
  EXPECT_EQ(ticks_until_unused(), 30);
  space_->Watch({}, {"k", ""}, nullptr, Record("created"));
  EXPECT_EQ(ticks_until_unused(), 99);
}

TEST_F(SpaceBackendTest, IdleBackendOfAnInactiveReplicaSkipsNineOfTenTicks) {
  Open(2);
  Commit(PutOf("k", "v"));
  EXPECT_FALSE(space_->TrySkipTick());
  replica(2, a_)->MeasureLoad();
  Receive(4, Type::kSubscribe);
  EXPECT_FALSE(space_->TrySkipTick());
  Receive(4, Type::kUnsubscribe);
  space_->MoveLeader({}, ReplicaId(3), Record("move"));
  EXPECT_FALSE(space_->TrySkipTick());
  Trace(0);
  for (int tick = 1; tick <= 10; ++tick) EXPECT_EQ(space_->TrySkipTick(), tick < 10) << tick;
}

TEST_F(SpaceBackendTest, MessageIsDroppedIfItsLinkIsReplacedWhileItCrossesThreads) {
  Open(2);
  Offload();
  Receive(3, Type::kSubscribe);
  Receive(4, Type::kSubscribe);
  Receive(5, Type::kSubscribe);
  router().OnLinkUp(ReplicaId(3), LinkId(2), {});
  world_.worker.RunDue();
  router().OnLinkUp(ReplicaId(4), LinkId(2), {});
  EXPECT_EQ(Trace(), "n5 view");
  EXPECT_TRUE(space_->strand().offloaded());
}

TEST_F(SpaceBackendTest, OffloadedSpaceIsReclaimedAfterAWindowOfMessagesOrAtACongestedQueue) {
  Open(2);
  SpaceChannel& channel = space_->channel();
  Offload();
  OnStrand([&channel] {
    channel.SendFromServer(NodeId(4), std::string(FairMux::kWindowBytes - 1, '\0'));
    EXPECT_FALSE(channel.IsCongested(NodeId(4)));
    channel.SendFromServer(NodeId(5), std::string(1, '\0'));
    EXPECT_TRUE(channel.IsCongested(NodeId(4)));
  });
  Trace();
  ASSERT_FALSE(channel.strand().offloaded());
  EXPECT_FALSE(channel.IsCongested(NodeId(4)));
  Congest(4);
  Offload();
  OnStrand([&channel] { EXPECT_FALSE(channel.IsCongested(NodeId(4))) << "a worker thread cannot see the queue"; });
  Receive(4, Type::kSubscribe);
  Trace();
  EXPECT_FALSE(channel.strand().offloaded());
}

}  // namespace
}  // namespace quorate::spaces::forwarding
