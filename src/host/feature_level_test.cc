// Tests that the feature level rises immediately in an empty cluster, and only after the delay in a cluster with data.
#include "host/feature_level.h"

#include <gtest/gtest.h>

#include "base/time_units.h"
#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

constexpr std::uint32_t kNewest = coord::kFeatureLevelMax;

struct UpgradedCluster {
  explicit UpgradedCluster(std::uint32_t level = kNewest - 1, bool has_data = true) : member(level) {
    if (has_data) member.ProposeAndWait(TestMember::Put("k", 1));
  }
  static HostOptions OptionsWithOneDayDelay() {
    HostOptions options = ThreeMemberOptions();
    options.feature_level_delay_ns = 24 * kHour;
    return options;
  }
  std::uint32_t LevelAfter(std::uint64_t hours) {
    raiser.Tick();
    member.clock.now_ns += hours * kHour;
    raiser.Tick();
    member.executor.RunDue();
    return member.machine->feature_level();
  }
  TestMember member;
  FeatureLevelRaiser::MemberSupport support{kNewest};
  FeatureLevelRaiser raiser{OptionsWithOneDayDelay(), member.backend, member.clock, [this] { return support; }};
};

TEST(FeatureLevelRaiserTest, ClusterWithDataRaisesLevelOneDayAfterTheLastUpgrade) {
  UpgradedCluster cluster;
  EXPECT_EQ(cluster.LevelAfter(23), kNewest - 1);
  cluster.support.level = kNewest - 1;  // One member is downgraded.
  EXPECT_EQ(cluster.LevelAfter(100), kNewest - 1);
  EXPECT_EQ(cluster.raiser.TimeUntilRaiseNs(), std::nullopt);
  cluster.support.level = kNewest;
  EXPECT_EQ(cluster.LevelAfter(23), kNewest - 1);
  EXPECT_EQ(cluster.raiser.TimeUntilRaiseNs(), kHour);
  EXPECT_EQ(cluster.LevelAfter(1), kNewest);
  EXPECT_EQ(cluster.raiser.TimeUntilRaiseNs(), std::nullopt);
}

TEST(FeatureLevelRaiserTest, LevelIsNotRaisedWhileAMemberIsUnreachableOrOlder) {
  UpgradedCluster cluster;
  cluster.support.all_linked = false;
  EXPECT_EQ(cluster.LevelAfter(25), kNewest - 1);
  EXPECT_EQ(cluster.raiser.ValidateRaise(kNewest), coord::errors::UnhealthyCluster());
  cluster.support.all_linked = true;
  EXPECT_EQ(cluster.raiser.ValidateRaise(kNewest + 1), coord::errors::NotCapable());
  EXPECT_TRUE(cluster.raiser.ValidateRaise(kNewest).ok());
  EXPECT_EQ(cluster.LevelAfter(0), kNewest);
}

TEST(FeatureLevelRaiserTest, EmptyClusterRaisesLevelWithoutDelay) {
  EXPECT_EQ(UpgradedCluster(kNewest - 1, /*has_data=*/false).LevelAfter(0), kNewest);
}

}  // namespace
}  // namespace quorate::host
