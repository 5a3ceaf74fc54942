// Tests how fresh a standby node keeps its replicas.
#include "spaces/standby/standby_monitor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "spaces/placement/placement_testing.h"

namespace quorate::spaces {
namespace {

// A voter cannot become a standby, so the member table starts without n5, which then joins as a learner.
class StandbyMonitorTest : public PlacementFixture {
 protected:
  StandbyMonitorTest() {
    StartOverWithoutN5();
    ApplyToSystemGroup(coord::AddMember{ReplicaId(5), {"http://n5:2380"}, true});
    ApplyToSystemGroup(coord::PublishMember{ReplicaId(5), "n5", {"http://n5:2380"}, {}});
    EditPolicy([](auto& policy) { policy.SetRole("n5", coord::NodeRole::kStandby); });
    for (const std::uint64_t peer : {1U, 2U, 3U, 4U}) Connect(5, peer);
  }
  const StandbyMonitor& monitor(std::uint64_t n = 5) { return node(n).manager->standby_monitor(); }
  // Returns the highest staleness of `group` within `ms`, rounded down to a multiple of 100 ms.
  std::uint64_t WorstStalenessMs(GroupId group, int ms) {
    std::uint64_t worst_ns = 0;
    for (int i = 0; i < ms; ++i) {
      RunFor(kMillisecond);
      worst_ns = std::max(worst_ns, monitor().StalenessNs(group).value());
    }
    return worst_ns / (100 * kMillisecond) * 100;
  }
};

TEST_F(StandbyMonitorTest, IdleSpaceIsRefreshedEveryFiveSecondsAndABusyOneEveryThirdTick) {
  const GroupId b = AddRow("b", "1");
  ASSERT_TRUE(RunUntil([&] { return monitor().StalenessNs(b).has_value(); }));
  EXPECT_EQ(WorstStalenessMs(b, 10'200), 5'000U);
  EXPECT_EQ(WorstStalenessMs(coord::kSystemGroup, 700), 300U);
  ASSERT_EQ(Put(1, b, "k", "v"), "ok");
  RunFor(400 * kMillisecond);
  EXPECT_LE(monitor().StalenessNs(b).value(), 400 * kMillisecond);
  EXPECT_FALSE(monitor().StalenessNs(GroupId(99)));
  EXPECT_FALSE(monitor(1).StalenessNs(b)) << "other nodes pass no barriers";
}

TEST_F(StandbyMonitorTest, SweepRefreshesTenSpacesPerTick) {
  std::vector<GroupId> groups;
  for (char name = 'a'; name <= 'k'; ++name) groups.push_back(AddRow({name}, "1"));
  RunFor(2 * kSecond);
  {
    StandbyMonitor fresh(node(5).manager->context(), node(5).manager->replicas());
    for (const int refreshed : {10, 1, 0}) {
      fresh.Tick();
      RunFor(20 * kMillisecond);
      EXPECT_EQ(std::ranges::count_if(groups, [&](GroupId id) { return fresh.StalenessNs(id) == 20 * kMillisecond; }),
                refreshed);
    }
  }
  EXPECT_EQ(Put(5, groups[0], "k", "v"), "ok") << "the destroyed monitor no longer observes the replicas";
}

}  // namespace
}  // namespace quorate::spaces
