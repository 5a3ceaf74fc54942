#include "consensus/paxos/progress.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace quorate::consensus::paxos
