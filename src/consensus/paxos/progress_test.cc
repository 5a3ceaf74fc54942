#include "consensus/paxos/progress.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorate::consensus::paxos {
namespace {

TEST(PaxosProgress, StaleAcknowledgementDoesNotLowerMatch) {
  Progress progress;
  progress.OnMatch(LogIndex(5));
  progress.OnMatch(LogIndex(3));
  EXPECT_EQ(progress.match(), LogIndex(5));
  EXPECT_EQ(progress.next(), LogIndex(6));
}

// Otherwise the follower would not learn that the remaining slots are chosen until the next write.
TEST(PaxosProgress, AnnouncedChosenIndexDoesNotExceedSentEntries) {
  Progress progress;
  progress.StandsAt(LogIndex());
  progress.OnSent(LogIndex(5), 100, LogIndex(9));
  EXPECT_EQ(progress.told(), LogIndex(5));
  progress.OnMatch(LogIndex(9));  // The follower got the rest from an earlier leader.
  EXPECT_EQ(progress.told(), LogIndex(5));
  progress.OnTold(LogIndex(9));
  EXPECT_EQ(progress.told(), LogIndex(9));
}

TEST(PaxosProgress, WindowCountsUnacknowledgedBytesAndMessages) {
  Progress progress;
  progress.StandsAt(LogIndex());
  for (const std::uint64_t last : {1, 2, 3}) progress.OnSent(LogIndex(last), 10, LogIndex());
  progress.OnMatch(LogIndex(1));
  EXPECT_TRUE(progress.MaySend({21, 3}));
  EXPECT_FALSE(progress.MaySend({20, 3}));
  EXPECT_FALSE(progress.MaySend({21, 2}));
}

TEST(PaxosProgress, HeartbeatReplyResendsLostSlotsAndLowersMatchOnlyAfterRestart) {
  struct Case {
    std::uint64_t echoed, held, match, next;
  };
  for (const bool reconnected : {false, true}) {
    for (const Case& one : {Case{5, 7, 5, 8}, Case{3, 3, 5, 6}, Case{5, 3, 3, 4}, Case{8, 7, 5, 8}}) {
      Progress progress;
      progress.StandsAt(LogIndex());
      progress.OnSent(LogIndex(9), 10, LogIndex(9));
      progress.OnMatch(LogIndex(5));
      if (reconnected) progress.OnLinkChanged();
      progress.OnPosition({{}, LogIndex(9), LogIndex(one.echoed), LogIndex(one.held), {}, {}});
      EXPECT_EQ(progress.match().value, one.match);
      EXPECT_EQ(progress.next().value, one.next);
      EXPECT_EQ(progress.told(), LogIndex());
    }
  }
}

TEST(PaxosProgress, SnapshotStateEndsOnceFollowerHasTheNeededSlot) {
  Progress progress;
  progress.OnSnapshotAsked(LogIndex(5));
  progress.Tick();
  EXPECT_EQ(progress.wait_ticks(), 0u);
  for (const LogIndex held : {LogIndex(4), LogIndex(5)}) {
    EXPECT_TRUE(progress.in_snapshot());
    progress.OnPosition({{}, LogIndex(9), {}, held, held, {}});
  }
  progress.OnSnapshotDelivered(LogIndex(8));
  EXPECT_EQ(progress.next(), LogIndex(6));
}

TEST(PaxosProgress, StaleRepliesDoNotLowerWatermarks) {
  Progress progress;
  for (const std::uint64_t value : {5, 3}) {
    progress.OnTold(LogIndex(value));
    progress.OnKnown(LogIndex(value));
    progress.OnConfirmed(ReadRound(value));
  }
  EXPECT_EQ(progress.told(), LogIndex(5));
  EXPECT_EQ(progress.known(), LogIndex(5));
  EXPECT_EQ(progress.confirmed(), ReadRound(5));
}

}  // namespace
}  // namespace quorate::consensus::paxos
