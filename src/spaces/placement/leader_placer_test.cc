// Tests that the leadership of a space moves to a preferred zone.
#include "spaces/placement/leader_placer.h"

#include <gtest/gtest.h>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {
namespace {

using LeaderPlacerTest = ClusterTest;

TEST_F(LeaderPlacerTest, LeadershipMovesToAPreferredNodeThatAlwaysLagsSlightly) {
  const auto set_zone = [](coord::PlacementPolicy& policy, const Nodes&) {
    policy.SetZone("n2", "z");
    return Status();
  };
  const auto prefer_zone = [](coord::Space& space) {
    space.leader_zones = {"z"};
    return Status();
  };
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::SetPolicy, set_zone)), "ok");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, "a", prefer_zone)), "ok");
  for (int round = 0; round < 80 && !replica(2, a_)->is_leader(); ++round) {
    world_.stalled = {{1, 2}};
    for (int i = 0; i < 10; ++i) {
      backend(1, a_).Propose({}, {{}, PutOf("k", "v")}, [](const auto&) {});
      RunFor(5 * kMillisecond);
    }
    world_.stalled.clear();
    RunFor(kMillisecond);
  }
  EXPECT_TRUE(replica(2, a_)->is_leader());
  EXPECT_EQ(node(1).manager->leader_placer().transfers(), 1u);
}

}  // namespace
}  // namespace quorate::spaces
