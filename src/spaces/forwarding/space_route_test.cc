// Tests which replica SpaceRoute chooses, and when it gives one up.
#include "spaces/forwarding/space_route.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "spaces/forwarding/forwarding_testing.h"

namespace quorate::spaces::forwarding {
namespace {

class SpaceRouteTest : public ForwardingTest {
 protected:
  std::string Refresh() {
    route().Refresh();
    return Trace(0);
  }
  std::string RefusedBy(std::uint64_t n) {
    Receive(n, Type::kNotHere);
    return Trace(0);
  }
};

TEST_F(SpaceRouteTest, RouteMovesToTheLeaderOnlyAfterTheLeaderAccepts) {
  OpenWithoutRoute(4);
  EXPECT_EQ(Refresh(), "n1 subscribe");
  EXPECT_EQ(Refresh(), "");
  Accept(3);
  EXPECT_EQ(Trace(), "n3 unsubscribe") << "n3 is not the candidate";
  EXPECT_FALSE(route().node());
  Accept(1, 3);
  EXPECT_EQ(Tick(), "n3 subscribe");
  EXPECT_EQ(route().node(), NodeId(1));
  EXPECT_FALSE(route().steady());
  Accept(3, 3);
  Accept(3, 3);
  EXPECT_TRUE(route().steady());
  EXPECT_EQ(Tick(30), "n1 unsubscribe");
  EXPECT_EQ(route().node(), NodeId(3));
}

TEST_F(SpaceRouteTest, RefusingReplicasAreTriedInTurnAndAgainAfterATickOrTableChange) {
  OpenWithoutRoute(4);
  EXPECT_EQ(Refresh(), "n1 subscribe");
  EXPECT_EQ(RefusedBy(2), "");
  for (const bool table_changes : {false, true}) {
    EXPECT_EQ(RefusedBy(1), "n2 subscribe");
    EXPECT_EQ(Tick(), "");
    EXPECT_EQ(RefusedBy(2), "n3 subscribe");
    EXPECT_EQ(RefusedBy(3), "");
    table_changes ? route().OnTableChanged() : route().Tick();
    EXPECT_EQ(Trace(), "n1 subscribe");
  }
}

TEST_F(SpaceRouteTest, EachCandidateGetsTenTicksToAnswer) {
  OpenWithoutRoute(4);
  Refresh();
  for (const char* next : {"n2 subscribe", "n3 subscribe", "n1 subscribe"}) {
    EXPECT_EQ(Tick(10), "");
    EXPECT_EQ(Tick(), next);
  }
}

TEST_F(SpaceRouteTest, FormerReplicaIsAvoidedForASecondButARefusingCandidateForOneTick) {
  Open(4);
  EXPECT_EQ(RefusedBy(1), "n1 unsubscribe, n2 subscribe");
  Accept(2);
  EXPECT_EQ(Tick(9), "");
  EXPECT_EQ(Tick(), "n1 subscribe");
  EXPECT_EQ(RefusedBy(1), "");
  EXPECT_EQ(Tick(), "n1 subscribe");
  space_->OnSilent(NodeId(1));
  EXPECT_EQ(Tick(8), "");
  EXPECT_EQ(route().node(), NodeId(2));
}

TEST_F(SpaceRouteTest, RemoteReplicaWithoutALeaderIsLeftAfterTenTicks) {
  Open(4);
  Accept(1, 0);
  EXPECT_EQ(Tick(10), "");
  EXPECT_EQ(Tick(), "n2 subscribe");
  Accept(2, 0);
  EXPECT_EQ(Tick(10), "n1 unsubscribe");
  EXPECT_EQ(Tick(), "n3 subscribe");
  Open(2);
  EXPECT_EQ(Tick(30), "") << "the local replica is kept";
}

TEST_F(SpaceRouteTest, LeaderIsStillReportedForTwoTicksWithoutARoute) {
  Open(4);
  Accept(1, 0);
  Tick(3);
  Accept(1);
  Tick();
  RefusedBy(1);
  Tick(2);
  EXPECT_EQ(route().view().leader, ReplicaId(1));
  Tick();
  EXPECT_FALSE(route().view().leader);
}

TEST_F(SpaceRouteTest, ChoiceFollowsTheRolesInTheRow) {
  const ReplicaId n1(1), n2(2), n3(3), n5(5);
  const struct {
    std::vector<ReplicaId> desired, leaving, readers;
    bool serving;
    const char* choice;
  } cases[] = {{{n1, n2}, {}, {}, true, "local"},      {{n2, n3}, {}, {}, false, "n3 subscribe"},
               {{n1}, {}, {n2}, true, "local"},        {{n1}, {}, {n2}, false, "n1 subscribe"},
               {{n3}, {n2}, {}, true, "n3 subscribe"}, {{n5}, {n1, n2}, {}, true, "local"},
               {{n5}, {n3}, {}, true, "n3 subscribe"}, {{n5}, {}, {n3}, true, ""}};
  for (const auto& each : cases) {
    OpenWithoutRoute(2);
    router().OnLinkDown(n5, LinkId(1));
    local_row().desired = each.desired;
    local_row().leaving = each.leaving;
    local_row().readers = each.readers;
    replica(2, a_)->Withdraw(each.serving ? Replica::Withdrawal::kNone : Replica::Withdrawal::kDeleted);
    route().Refresh();
    EXPECT_EQ(route().node() == NodeId(2) ? "local" : Trace(0), each.choice) << &each - cases;
  }
}

TEST_F(SpaceRouteTest, RestoringSpaceHasNoRouteAndDeletionIsFinal) {
  OpenWithoutRoute(4);
  local_row().phase = coord::Space::Phase::kRestoring;
  EXPECT_EQ(Refresh(), "");
  local_row().phase = coord::Space::Phase::kDeleting;
  EXPECT_EQ(Refresh(), "n1 subscribe") << "its transactions must still finish";
  Accept(1);
  ForceDelete();
  local_row().phase = coord::Space::Phase::kServing;
  EXPECT_EQ(Refresh(), "n1 unsubscribe");
  EXPECT_TRUE(route().deleted());
}

TEST_F(SpaceRouteTest, MissingRowMeansDeletedOnlyAfterAReadBarrier) {
  a_ = GroupId(99);
  OpenWithoutRoute(4);
  Disconnect(4, {1, 2, 3, 5});
  const std::uint64_t before = RequestCount(*node(4).system);
  Tick(3);
  RunFor(8 * kSecond);
  EXPECT_LE(RequestCount(*node(4).system), before + 1);
  EXPECT_FALSE(route().deleted());
  EXPECT_FALSE(route().node());
  Connect(4, 1);
  Refresh();
  EXPECT_TRUE(RunUntil([this] { return route().deleted(); }, kSecond));
}

TEST_F(SpaceRouteTest, LocalReplicaServesWhileTheTableLacksItsRow) {
  a_ = GroupId(99);
  OpenWithoutRoute(2);
  server().SetReplica(node(2).manager->replicas().all().begin()->second.get());
  Refresh();
  EXPECT_EQ(route().node(), NodeId(2));
}

TEST_F(SpaceRouteTest, ViewNeverGoesBackAndAssumesAuthUnlessItIsCurrent) {
  OpenWithoutRoute(4);
  EXPECT_TRUE(route().view().auth_enabled);
  Open(4);
  Receive(2, Type::kReply, 9, ViewOf(3, 50, 20), Status());
  EXPECT_EQ(route().view().leader, ReplicaId(1));
  for (const std::uint64_t applied : {49, 50}) {
    Receive(1, Type::kView, kNoId, ViewOf(1, applied, 19));
    EXPECT_EQ(route().view().auth_enabled, applied < 50);
    EXPECT_EQ(route().view().revision, 20);
    EXPECT_EQ(route().seen_index(), LogIndex(50));
  }
}

TEST_F(SpaceRouteTest, StoppedLocalReplicaLeavesItsLastIndexBehind) {
  Open(2);
  const LogIndex index = Commit(PutOf("k", "v")).index;
  space_->OnReplicaStopping();
  EXPECT_EQ(Trace(0), "n1 subscribe");
  EXPECT_EQ(route().seen_index(), index);
}

TEST_F(SpaceRouteTest, OffloadedSpaceReturnsToTheMainThreadOnlyToChooseAReplica) {
  Open(2);
  Offload();
  OnStrand([this] { space_->Tick(); });
  Trace();
  EXPECT_TRUE(space_->strand().offloaded());
  OnStrand([this] { route().Avoid(NodeId(2)); });
  Trace();
  ASSERT_FALSE(space_->strand().offloaded());
  Tick();
  EXPECT_EQ(route().node(), NodeId(2));
}

}  // namespace
}  // namespace quorate::spaces::forwarding
