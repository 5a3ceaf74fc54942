#include "lifecycle/lifecycle.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "base/reason.h"

namespace quorate::server {
namespace {

using coord::ServingState;
using env::PeerRejection;
using testing::HasSubstr;
using enum NodeAction;
using enum NodeState;

constexpr MemberFacts kEstablishedMember{
    .is_founder = true, .has_met_peers = true, .has_applied = true, .has_member_table = true};
constexpr MemberFacts kFounderThatMetNobody{.is_founder = true};
constexpr MemberFacts kRestoredMember{.is_founder = true, .has_applied = true};

Status TruncatedLog() {
  return {StatusCode::kDataLoss, "wal: the log has been truncated", Reason::kLogTruncated};
}

// Takes a new node to `state` on the shortest way.
Lifecycle NodeIn(NodeState state, bool caller_readmits = false) {
  Lifecycle node({.name = "n1", .data_dir = "/data", .caller_readmits = caller_readmits});
  (void)node.Start();
  if (state == kOpening) return node;

  (void)node.OnDirectoryOpened(
      {.needs_identity = state == kJoining, .is_marked_rolled_back = state == kAwaitsReplacement});
  if (node.state() == state) return node;
  (void)node.OnLogOpened(Status::Ok());
  if (state == kLoading) return node;
  (void)node.OnGroupsStarted({});

  if (state == kLeaving) (void)node.OnRemoved();
  if (state == kMarking) (void)node.OnRefused(PeerRejection::kSetBack, kEstablishedMember);
  if (state == kDraining || state == kStopping || state == kClosed) (void)node.OnStopRequested();
  if (state == kStopping || state == kClosed) (void)node.OnDrained();
  if (state == kClosed) (void)node.OnGroupsStopped();
  EXPECT_EQ(node.state(), state);
  return node;
}

TEST(LifecycleTest, NewNodeJoinsRunsAndStopsInOrder) {
  Lifecycle node({.name = "n1", .data_dir = "/data"});

  EXPECT_EQ(node.Start(), kOpenDirectory);
  EXPECT_EQ(node.OnDirectoryOpened({.needs_identity = true}), kJoin);
  EXPECT_EQ(node.OnAdmitted(), kOpenLog);
  EXPECT_EQ(node.OnLogOpened(Status::Ok()), kStartGroups);
  EXPECT_EQ(node.OnGroupsStarted({}), kOpenPorts);
  EXPECT_EQ(node.OnStopRequested(), kDrain);
  EXPECT_EQ(node.OnDrained(), kStopGroups);
  EXPECT_EQ(node.OnGroupsStopped(), kClose);

  EXPECT_EQ(node.exit(), NodeExit::kStop);
  EXPECT_TRUE(node.result().ok());
}

TEST(LifecycleTest, EachStateHasItsServingStateAndItsAnswerToAStopAndAFailure) {
  struct Case {
    NodeState state;
    ServingState serving;
    NodeAction on_stop;
  };
  const Case cases[] = {
      {kOpening, ServingState::kStarting, kClose},
      {kJoining, ServingState::kStarting, kClose},
      {kAwaitsReplacement, ServingState::kAwaitsReplacement, kClose},
      {kLoading, ServingState::kStarting, kClose},
      {kRunning, ServingState::kServing, kDrain},
      {kLeaving, ServingState::kServing, kDrain},
      {kDraining, ServingState::kServing, kNone},
      {kStopping, ServingState::kServing, kNone},
      {kMarking, ServingState::kStarting, kNone},
      {kClosed, ServingState::kStarting, kNone},
  };
  for (const Case& test : cases) {
    SCOPED_TRACE(static_cast<int>(test.state));
    Lifecycle stopped = NodeIn(test.state);
    EXPECT_EQ(stopped.serving_state(), test.serving);
    EXPECT_EQ(stopped.OnStopRequested(), test.on_stop);
    EXPECT_EQ(stopped.exit(), NodeExit::kStop);

    Lifecycle failed = NodeIn(test.state);
    EXPECT_EQ(failed.OnFailed(Status::Internal("first")), test.state == kClosed ? kNone : kClose);
    EXPECT_EQ(failed.OnFailed(Status::Internal("second")), kNone);
    EXPECT_EQ(failed.result().message(), "first");
    EXPECT_EQ(failed.exit(), NodeExit::kStop);
  }
}

TEST(LifecycleTest, NodeThatLostPromisesNeverStartsItsGroups) {
  for (const bool is_marked : {true, false}) {
    for (const bool is_alone : {true, false}) {
      SCOPED_TRACE(testing::Message() << "marked " << is_marked << ", alone " << is_alone);
      Lifecycle node = NodeIn(kOpening);

      NodeAction action = node.OnDirectoryOpened({.is_marked_rolled_back = is_marked, .is_alone = is_alone});
      if (!is_marked) action = node.OnLogOpened(TruncatedLog());

      if (is_alone) {
        EXPECT_EQ(action, kClose);
        EXPECT_THAT(node.result().message(), HasSubstr("quorate recover --accept-data-loss --data-dir /data"));
        continue;
      }
      EXPECT_EQ(action, kReportLoss);
      EXPECT_THAT(node.loss(), HasSubstr(is_marked ? "is older than" : "truncated"));
      EXPECT_EQ(node.OnReplaced(), kSetDataAside);
      EXPECT_EQ(node.OnMarked(Status::Ok()), kClose);
      EXPECT_EQ(node.exit(), NodeExit::kRestart);
    }
  }
}

TEST(LifecycleTest, WordingOfAnErrorDoesNotGetAMemberReplaced) {
  Lifecycle node = NodeIn(kOpening);
  ASSERT_EQ(node.OnDirectoryOpened({}), kOpenLog);

  EXPECT_EQ(node.OnLogOpened(Status::DataLoss(TruncatedLog().message())), kClose);

  EXPECT_EQ(node.exit(), NodeExit::kStop);
}

TEST(LifecycleTest, RefusalByAPeerDecidesWhatBecomesOfTheDirectory) {
  struct Case {
    PeerRejection reason;
    MemberFacts member;
    NodeAction action;
  };
  const Case cases[] = {
      {PeerRejection::kSetBack, kEstablishedMember, kMarkRolledBack},
      {PeerRejection::kOtherDirectory, kEstablishedMember, kClose},
      {PeerRejection::kOtherDirectory, kFounderThatMetNobody, kSetDataAside},
      {PeerRejection::kOtherDirectory, kRestoredMember, kNone},
      {PeerRejection::kRemoved, kEstablishedMember, kSendLastAnswers},
      {PeerRejection::kRemoved, kFounderThatMetNobody, kSetDataAside},
      {PeerRejection::kSuperseded, kEstablishedMember, kSetDataAside},
      {PeerRejection::kWrongCluster, kEstablishedMember, kNone},
      {PeerRejection::kUnknownSender, kFounderThatMetNobody, kNone},
      {PeerRejection::kOtherHistory, kEstablishedMember, kNone},
  };
  for (const Case& test : cases) {
    SCOPED_TRACE(env::PeerRejectionName(test.reason));
    EXPECT_EQ(NodeIn(kRunning).OnRefused(test.reason, test.member), test.action);
    EXPECT_EQ(NodeIn(kMarking).OnRefused(test.reason, test.member), kNone);
  }
}

TEST(LifecycleTest, NodeThatIsRefusedWhileItStopsMarksItsDirectoryAndStaysDown) {
  Lifecycle node = NodeIn(kDraining);

  EXPECT_EQ(node.OnRefused(PeerRejection::kSetBack, kEstablishedMember), kMarkRolledBack);
  EXPECT_EQ(node.OnDrained(), kNone);
  EXPECT_EQ(node.OnMarked(Status::Ok()), kClose);

  EXPECT_EQ(node.exit(), NodeExit::kStop);
}

TEST(LifecycleTest, NodeThatCannotMarkItsDirectoryDoesNotStartAgain) {
  Lifecycle node = NodeIn(kMarking);
  ASSERT_EQ(node.exit(), NodeExit::kRestart);

  EXPECT_EQ(node.OnMarked(Status::Internal("the disk is read-only")), kClose);

  EXPECT_EQ(node.exit(), NodeExit::kStop);
  EXPECT_THAT(node.result().message(), HasSubstr("the disk is read-only"));
}

TEST(LifecycleTest, RemovedNodeRejoinsStopsOrReturnsToItsCaller) {
  struct Case {
    bool caller_readmits;
    bool may_rejoin;
    NodeAction action;
    NodeExit exit;
  };
  const Case cases[] = {
      {false, false, kClose, NodeExit::kStop},
      {false, true, kSetDataAside, NodeExit::kRestart},
      {true, false, kClose, NodeExit::kDismissed},
      {true, true, kClose, NodeExit::kDismissed},
  };
  for (const Case& test : cases) {
    Lifecycle node = NodeIn(kLeaving, test.caller_readmits);
    EXPECT_EQ(node.OnLeft(test.may_rejoin, "delete it"), test.action);
    EXPECT_EQ(node.exit(), test.exit);
  }
}

TEST(LifecycleTest, RemovalOfAStoppingNodeIsActedOnOnce) {
  for (const NodeState state : {kDraining, kStopping}) {
    Lifecycle node = NodeIn(state);

    EXPECT_EQ(node.OnRemoved(), kSendLastAnswers);
    EXPECT_EQ(node.OnRemoved(), kNone);
    EXPECT_EQ(node.OnLeft(false, "delete it"), kClose);

    EXPECT_THAT(node.result().message(), HasSubstr("was removed from the cluster"));
  }
}

TEST(LifecycleTest, HeldNodeAdmitsClientsInPlaceAndServingNodeRestartsToHoldThem) {
  Lifecycle node = NodeIn(kLoading);
  ASSERT_EQ(node.OnGroupsStarted({.awaits_converted_data = true, .has_server_list_conflict = true}), kOpenPorts);
  EXPECT_EQ(node.serving_state(), ServingState::kAwaitsConvertedData);

  EXPECT_EQ(node.OnHoldFacts({}), kAdmitClients);
  EXPECT_EQ(node.serving_state(), ServingState::kServing);
  EXPECT_EQ(node.OnHoldFacts({}), kNone);

  EXPECT_EQ(node.OnHoldFacts({.has_server_list_conflict = true}), kStopGroups);
  EXPECT_EQ(node.exit(), NodeExit::kRestart);
}

// The assertions in Lifecycle check its transitions, so this test fails if any sequence of events breaks one.
TEST(LifecycleTest, NoSequenceOfEventsRestartsANodeThatWasAskedToStop) {
  using Event = std::function<NodeAction(Lifecycle&)>;
  const std::vector<Event> events = {
      [](Lifecycle& node) { return node.OnStopRequested(); },
      [](Lifecycle& node) { return node.OnRestartNeeded(); },
      [](Lifecycle& node) { return node.OnRemoved(); },
      [](Lifecycle& node) { return node.OnRefused(PeerRejection::kSetBack, kEstablishedMember); },
      [](Lifecycle& node) { return node.OnRefused(PeerRejection::kSuperseded, kEstablishedMember); },
      [](Lifecycle& node) { return node.OnHoldFacts({.has_server_list_conflict = true}); },
      [](Lifecycle& node) { return node.OnClusterAbandoned("has another server list", true); },
      [](Lifecycle& node) { return node.OnFailed(Status::Internal("the disk has failed")); },
      [](Lifecycle& node) { return node.OnLeft(true, ""); },
      [](Lifecycle& node) { return node.OnDrained(); },
      [](Lifecycle& node) { return node.OnGroupsStopped(); },
      [](Lifecycle& node) { return node.state() == kMarking ? node.OnMarked(Status::Ok()) : kNone; },
  };
  const Event& stop = events.front();

  for (const NodeState state : {kRunning, kLeaving, kMarking}) {
    for (const Event& before : events) {
      for (const Event& after : events) {
        Lifecycle node = NodeIn(state);
        (void)before(node);
        (void)stop(node);
        (void)after(node);
        EXPECT_NE(node.exit(), NodeExit::kRestart);
      }
    }
  }
}

}  // namespace
}  // namespace quorate::server
