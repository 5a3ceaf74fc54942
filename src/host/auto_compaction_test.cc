#include "host/auto_compaction.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/time_units.h"

namespace quorate::host {
namespace {

using Mode = CompactionPolicy::Mode;

// A store that writes ten revisions a minute, looked at every ten seconds.
class AutoCompactionTest : public ::testing::Test {
 protected:
  std::vector<Revision> Run(AutoCompaction* compaction, std::uint64_t minutes, bool leads = true) {
    compacted_.clear();
    for (std::uint64_t step = 0; step < minutes * 6; ++step) {
      now_ns_ += kMinute / 6;
      compaction->Tick(now_ns_, static_cast<Revision>(now_ns_ / (kMinute / 10)), 0, leads);
    }
    return compacted_;
  }
  AutoCompaction Make(CompactionPolicy policy) {
    return {policy, [this](Revision revision) { compacted_.push_back(revision); }};
  }

  std::uint64_t now_ns_ = 100 * kMinute;
  std::vector<Revision> compacted_;
};

TEST_F(AutoCompactionTest, PeriodicallyWhatIsOlderThanTheRetentionGoes) {
  AutoCompaction compaction = Make({Mode::kPeriodic, 10 * kMinute});
  EXPECT_TRUE(Run(&compaction, 10).empty());
  const std::vector<Revision> compacted = Run(&compaction, 30);
  ASSERT_EQ(compacted.size(), 3u);
  for (std::size_t i = 0; i < compacted.size(); ++i) {
    EXPECT_NEAR(static_cast<double>(compacted[i]), static_cast<double>(1'000 + 100 * i), 4) << i;
  }
}

TEST_F(AutoCompactionTest, ALongRetentionIsLookedAfterEveryHour) {
  AutoCompaction compaction = Make({Mode::kPeriodic, 600 * kMinute});
  EXPECT_TRUE(Run(&compaction, 599).empty());
  EXPECT_EQ(Run(&compaction, 180).size(), 3u);
}

TEST_F(AutoCompactionTest, ByRevisionTheNewestStay) {
  AutoCompaction compaction = Make({Mode::kRevision, 1'000});
  EXPECT_EQ(Run(&compaction, 11), (std::vector<Revision>{51, 101}));
}

TEST_F(AutoCompactionTest, OnlyTheLeaderCompactsAndWhoLeadsNextKnowsTheAges) {
  AutoCompaction compaction = Make({Mode::kPeriodic, 10 * kMinute});
  EXPECT_TRUE(Run(&compaction, 60, false).empty());
  const std::vector<Revision> compacted = Run(&compaction, 1);
  ASSERT_EQ(compacted.size(), 1u);
  EXPECT_NEAR(static_cast<double>(compacted[0]), 1'500, 4);
}

TEST_F(AutoCompactionTest, WhatFailedIsAskedForAgainAndWhatIsDoneIsNot) {
  AutoCompaction compaction = Make({Mode::kRevision, 5});
  for (std::uint64_t minute = 1; minute < 60; ++minute) {
    compaction.Tick(minute * kMinute, 20, compacted_.size() < 2 ? 0 : 15, true);
  }
  EXPECT_EQ(compacted_, (std::vector<Revision>{15, 15}));
}

}  // namespace
}  // namespace quorate::host
