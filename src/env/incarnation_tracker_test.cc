#include "env/incarnation_tracker.h"

#include <gtest/gtest.h>

namespace quorate::env {
namespace {

constexpr ReplicaId kPeer(7);

IncarnationInfo MakeInfo(std::uint64_t incarnation, std::optional<std::uint64_t> start_position) {
  return {Incarnation(incarnation), start_position};
}

class IncarnationTrackerTest : public ::testing::Test {
 protected:
  PeerVerdict Verdict(const IncarnationInfo& info) const { return CheckIncarnation(tracker_.Get(kPeer), info); }

  KnownPeers persisted_;
  int persist_count_ = 0;
  IncarnationTracker tracker_{{}, [this](const KnownPeers& known) {
                                persisted_ = known;
                                ++persist_count_;
                              }};
};

TEST_F(IncarnationTrackerTest, PeerThatRestartsAtReportedPositionIsAccepted) {
  EXPECT_EQ(Verdict(MakeInfo(3, 10)), PeerVerdict::kAccepted);
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.OnPosition(kPeer, 25);
  EXPECT_EQ(Verdict(MakeInfo(3, 10)), PeerVerdict::kAccepted) << "the same life, a new connection";
  EXPECT_EQ(Verdict(MakeInfo(4, 25)), PeerVerdict::kAccepted);
  EXPECT_EQ(Verdict(MakeInfo(9, 40)), PeerVerdict::kAccepted);
}

TEST_F(IncarnationTrackerTest, PeerThatRestartsBelowReportedPositionIsRolledBack) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.OnPosition(kPeer, 25);
  tracker_.OnPosition(kPeer, 20);  // An older report that arrives late.
  EXPECT_EQ(Verdict(MakeInfo(4, 24)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(MakeInfo(3, 9)), PeerVerdict::kRolledBack) << "another start that has the same number";
  EXPECT_EQ(Verdict({Incarnation(3), 10, 1}), PeerVerdict::kRolledBack) << "and from the same state";
}

TEST_F(IncarnationTrackerTest, IsolatedRestartsDoNotHideRollback) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.OnPosition(kPeer, 25);
  const auto with_history = [](StartHistory starts) {
    return IncarnationInfo{starts.back().incarnation, starts.back().log_position, 0, std::move(starts)};
  };
  EXPECT_EQ(Verdict(with_history({{Incarnation(3), 10}, {Incarnation(4), 20}, {Incarnation(6), 30}})),
            PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(with_history({{Incarnation(2), 5}, {Incarnation(4), 30}})), PeerVerdict::kRolledBack)
      << "it has no third life";
  EXPECT_EQ(Verdict(with_history({{Incarnation(3), 10}, {Incarnation(4), 25}, {Incarnation(6), 30}})),
            PeerVerdict::kAccepted);
  EXPECT_EQ(Verdict(with_history({{Incarnation(4), 25}, {Incarnation(6), 30}})), PeerVerdict::kAccepted)
      << "older ones are gone";
}

TEST_F(IncarnationTrackerTest, EarlierStartWithKnownIncarnationAndOtherPositionIsRolledBack) {
  tracker_.OnConnected(kPeer, MakeInfo(7, 149));
  const auto with_seventh_at = [](std::uint64_t position) {
    return IncarnationInfo{Incarnation(10), 153, 0, {{Incarnation(7), position}, {Incarnation(10), 153}}};
  };
  EXPECT_EQ(Verdict(with_seventh_at(150)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(with_seventh_at(148)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(with_seventh_at(149)), PeerVerdict::kAccepted);
}

TEST_F(IncarnationTrackerTest, LateCallFromOldIncarnationIsStaleNotRolledBack) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.OnConnected(kPeer, MakeInfo(5, 30));
  EXPECT_EQ(Verdict(MakeInfo(3, 10)), PeerVerdict::kStale);
  EXPECT_EQ(Verdict(MakeInfo(4, 20)), PeerVerdict::kStale) << "a life that was never linked";
}

TEST_F(IncarnationTrackerTest, StartPositionCountsAsReportedPosition) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  EXPECT_EQ(Verdict(MakeInfo(4, 9)), PeerVerdict::kRolledBack);
}

TEST_F(IncarnationTrackerTest, PeerWithoutStartPositionIsCheckedByIncarnationOnly) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  EXPECT_EQ(Verdict(MakeInfo(4, std::nullopt)), PeerVerdict::kAccepted);
  EXPECT_EQ(Verdict(MakeInfo(2, std::nullopt)), PeerVerdict::kStale);
  tracker_.OnConnected(kPeer, MakeInfo(4, std::nullopt));
  EXPECT_EQ(Verdict(MakeInfo(5, 9)), PeerVerdict::kRolledBack) << "what it had told before still holds";
  EXPECT_EQ(Verdict(MakeInfo(5, 10)), PeerVerdict::kAccepted);
}

TEST_F(IncarnationTrackerTest, RolledBackPeerStaysRejectedAfterRestart) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.MarkRolledBack(kPeer);
  EXPECT_EQ(Verdict(MakeInfo(8, 1'000)), PeerVerdict::kRolledBack);
  const IncarnationTracker restarted(persisted_);
  EXPECT_EQ(CheckIncarnation(restarted.Get(kPeer), MakeInfo(8, 1'000)), PeerVerdict::kRolledBack);
}

TEST_F(IncarnationTrackerTest, MergedRecordsCountLikeDirectReports) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.Merge({{kPeer, {Incarnation(5), 30, 45, false}}});
  EXPECT_EQ(Verdict(MakeInfo(5, 30)), PeerVerdict::kAccepted) << "the very life that the other one knows";
  EXPECT_EQ(Verdict(MakeInfo(6, 44)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(MakeInfo(6, 45)), PeerVerdict::kAccepted);
  tracker_.Merge({{kPeer, {Incarnation(4), 20, 25, true}}});
  EXPECT_EQ(Verdict(MakeInfo(6, 45)), PeerVerdict::kRolledBack);
}

TEST_F(IncarnationTrackerTest, ReportOfAnOutdatedProcessDoesNotDisplaceTheMember) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.OnPosition(kPeer, 25);
  tracker_.Merge({{kPeer, {Incarnation(5), 20, 90, false}}});
  EXPECT_EQ(Verdict(MakeInfo(5, 20)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(MakeInfo(4, 25)), PeerVerdict::kAccepted);
}

TEST_F(IncarnationTrackerTest, IncarnationIsPersistedImmediatelyAndPositionLazily) {
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  tracker_.OnConnected(kPeer, MakeInfo(3, 10));
  EXPECT_EQ(persist_count_, 1);
  tracker_.OnPosition(kPeer, 25);
  EXPECT_EQ(persisted_.at(kPeer).position, 10u);
  tracker_.PersistIfChanged();
  tracker_.PersistIfChanged();
  EXPECT_EQ(persisted_.at(kPeer).position, 25u);
  EXPECT_EQ(persist_count_, 2);
}

}  // namespace
}  // namespace quorate::env
