// When the feature level rises: at once in a new cluster, after the delay in one with data.
#include "host/feature_level.h"

#include <gtest/gtest.h>

#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kHour = 3600 * kSecond;
constexpr std::uint32_t kNewest = coord::kFeatureLevelMax;

struct Upgraded {
  explicit Upgraded(std::uint32_t level = kNewest - 1, bool data = true) : member(level) {
    if (data) member.ProposeAndWait(TestMember::Put("k", 1));
  }
  static HostOptions WithADay() {
    HostOptions options = OptionsOfThree();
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
  FeatureLevelRaiser::Common common{kNewest};
  FeatureLevelRaiser raiser{WithADay(), member.backend, member.clock, [this] { return common; }};
};

TEST(FeatureLevelRaiserTest, WithDataItRisesADayAfterTheLastMemberCame) {
  Upgraded cluster;
  EXPECT_EQ(cluster.LevelAfter(23), kNewest - 1);
  cluster.common.level = kNewest - 1;  // one goes back
  EXPECT_EQ(cluster.LevelAfter(100), kNewest - 1);
  EXPECT_EQ(cluster.raiser.RisesInNs(), std::nullopt);
  cluster.common.level = kNewest;
  EXPECT_EQ(cluster.LevelAfter(23), kNewest - 1);
  EXPECT_EQ(cluster.raiser.RisesInNs(), kHour);
  EXPECT_EQ(cluster.LevelAfter(1), kNewest);
  EXPECT_EQ(cluster.raiser.RisesInNs(), std::nullopt);
}

TEST(FeatureLevelRaiserTest, NeitherTimeNorAPersonRaisesItPastAMemberThatIsAwayOrOlder) {
  Upgraded cluster;
  cluster.common.linked = false;
  EXPECT_EQ(cluster.LevelAfter(25), kNewest - 1);
  EXPECT_EQ(cluster.raiser.Check(kNewest), coord::errors::UnhealthyCluster());
  cluster.common.linked = true;
  EXPECT_EQ(cluster.raiser.Check(kNewest + 1), coord::errors::NotCapable());
  EXPECT_TRUE(cluster.raiser.Check(kNewest).ok());
  EXPECT_EQ(cluster.LevelAfter(0), kNewest);
}

TEST(FeatureLevelRaiserTest, ANewAnEmptyAndARestoredClusterHaveTheNewestAtOnce) {
  EXPECT_EQ(Upgraded(coord::kFeatureLevelMin).LevelAfter(0), kNewest);
  EXPECT_EQ(Upgraded(kNewest - 1, /*data=*/false).LevelAfter(0), kNewest);
  Upgraded restored(coord::kFeatureLevelMin);
  restored.member.group.Execute(coord::EncodeCommand({{}, coord::RaiseFeatureLevel{kNewest - 1, {}}}));
  restored.common.level = 0;  // its last member starts later
  EXPECT_EQ(restored.LevelAfter(0), kNewest - 1);
  restored.common.level = kNewest;
  EXPECT_EQ(restored.LevelAfter(0), kNewest);
}

}  // namespace
}  // namespace quorate::host
