#include "consensus/raft/progress.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <sstream>
#include <string>

namespace quorate::consensus::raft {
namespace {

// The follower has acknowledged entry 4. Two appends of ten bytes, up to 6 and up to 8, are in flight.
class RaftProgressTest : public testing::Test {
 protected:
  RaftProgressTest() {
    peer_.MarkActive();
    peer_.OnAcknowledged(LogIndex(4));
    peer_.OnAppendSent(LogIndex(6), 10, LogIndex(9));
    peer_.OnAppendSent(LogIndex(8), 10, LogIndex(9));
  }
  std::string State() const {
    std::ostringstream out;
    out << (peer_.in_snapshot()   ? "snapshot"
            : peer_.replicating() ? "replicate"
            : Sends({1, 1})       ? "probe"
                                  : "wait")
        << " next " << peer_.next().value << " sent " << peer_.sent_upto().value << " commit "
        << peer_.commit_told().value;
    return out.str();
  }
  bool Sends(const WindowLimits& limits) const { return peer_.WantsAppend(LogIndex(20), limits); }
  std::string Reject(std::uint64_t prev, std::uint64_t retry) {
    EXPECT_FALSE(peer_.OnRejected(LogIndex(prev), LogIndex(retry)));
    return State();
  }
  std::string HeartbeatAnswer(std::uint64_t sent, std::uint64_t verified) {
    peer_.OnHeartbeatAnswered(LogIndex(sent), LogIndex(verified));
    return State();
  }
  const std::string unchanged_ = "replicate next 9 sent 8 commit 8";
  Progress peer_{LogIndex(5)};
};

TEST_F(RaftProgressTest, FullWindowReopensAsAppendsAreAcknowledged) {
  EXPECT_TRUE(Sends({21, 3}));
  EXPECT_FALSE(Sends({20, 3}));
  EXPECT_FALSE(Sends({21, 2}));
  EXPECT_TRUE(peer_.OnAcknowledged(LogIndex(6)));
  EXPECT_FALSE(peer_.OnAcknowledged(LogIndex(6)));
  EXPECT_EQ(peer_.inflight_bytes(), 10u);
  EXPECT_EQ(State(), unchanged_);
  peer_.OnAcknowledged(LogIndex(12));
  EXPECT_EQ(State(), "replicate next 13 sent 12 commit 8");
}

TEST_F(RaftProgressTest, RejectionRewindsNoFurtherThanTheMatchUnlessItIsStale) {
  EXPECT_EQ(Reject(4, 0), unchanged_);
  EXPECT_EQ(Reject(9, 0), unchanged_);
  EXPECT_EQ(Reject(8, 8), "probe next 8 sent 7 commit 0");
  EXPECT_EQ(Reject(6, 0), "probe next 8 sent 7 commit 0");
  EXPECT_EQ(Reject(7, 5), "probe next 6 sent 5 commit 0");
  EXPECT_EQ(Reject(5, 0), "probe next 5 sent 4 commit 0");
}

TEST_F(RaftProgressTest, StaleRejectionsNeverCountAsALostLog) {
  Reject(8, 5);
  for (const std::uint64_t stale : {4, 3}) {
    for (int round = 0; round < 10; ++round) {
      Reject(4, 0);  // No probe is in flight.
      peer_.OnAppendSent(LogIndex(8), 10, {});
      Reject(stale, 0);  // The probe in flight starts one entry later.
      HeartbeatAnswer(8, 0);
    }
    Reject(5, 0);
  }
}

TEST_F(RaftProgressTest, HeartbeatReplyRewindsOnlyIfAnUnacknowledgedAppendWasLost) {
  EXPECT_EQ(HeartbeatAnswer(8, 8), unchanged_);
  EXPECT_EQ(HeartbeatAnswer(4, 2), unchanged_);
  EXPECT_EQ(HeartbeatAnswer(8, 6), "probe next 7 sent 6 commit 0");
  peer_.OnAppendSent(LogIndex(8), 10, {});
  peer_.OnAcknowledged(LogIndex(6));
  EXPECT_EQ(State(), "replicate next 7 sent 6 commit 0");
  EXPECT_EQ(HeartbeatAnswer(8, 0), "probe next 7 sent 6 commit 0");
}

TEST_F(RaftProgressTest, NewLinkProbesFromTheMatchAndGetsNoSnapshotBeforeAReply) {
  EXPECT_FALSE(peer_.WantsSnapshot(LogIndex(8)));
  EXPECT_TRUE(peer_.WantsSnapshot(LogIndex(9)));
  peer_.OnLinkDown();
  EXPECT_EQ(State(), "wait next 5 sent 4 commit 0");
  peer_.OnLinkUp();
  EXPECT_FALSE(peer_.WantsSnapshot(LogIndex(9)));
  peer_.MarkActive();
  EXPECT_TRUE(peer_.WantsSnapshot(LogIndex(9)));
}

TEST_F(RaftProgressTest, SnapshotStateIgnoresRepliesToEarlierAppends) {
  peer_.OnSnapshotAsked(LogIndex(12));
  peer_.Tick();
  EXPECT_EQ(peer_.wait_ticks(), 0u);
  Reject(8, 0);
  HeartbeatAnswer(8, 0);
  peer_.OnAcknowledged(LogIndex(8));
  EXPECT_EQ(State(), "snapshot next 9 sent 8 commit 0");
  peer_.OnAcknowledged(LogIndex(12));
  peer_.OnSnapshotDelivered(LogIndex(12));
  EXPECT_EQ(State(), "replicate next 13 sent 12 commit 0");
}

TEST_F(RaftProgressTest, ProbeStartsAfterTheDeliveredSnapshotOrTheMatchEvenOnANewLink) {
  for (const std::uint64_t last : {3, 12}) {
    peer_.OnSnapshotAsked(LogIndex(12));
    peer_.OnSnapshotDelivered(LogIndex(last));
    peer_.OnLinkUp();
    EXPECT_EQ(peer_.next().value, last == 3 ? 5u : 13u);
  }
}

}  // namespace
}  // namespace quorate::consensus::raft
