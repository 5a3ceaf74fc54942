// Tests the thresholds, hysteresis and rebalancing of the offload policy.
#include "spaces/offload/offload_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <utility>
#include <vector>

namespace quorate::spaces {
namespace {

class OffloadPolicyTest : public testing::Test {
 protected:
  static constexpr std::size_t kReactors = 3;

  std::vector<SpaceAssignment*> Pointers() {
    std::vector<SpaceAssignment*> pointers(assignments_.size());
    std::ranges::transform(assignments_, pointers.begin(), [](SpaceAssignment& assignment) { return &assignment; });
    return pointers;
  }
  std::vector<std::size_t> Reactors() const {
    std::vector<std::size_t> reactors(assignments_.size());
    std::ranges::transform(assignments_, reactors.begin(), &SpaceAssignment::reactor);
    return reactors;
  }
  // Sets the loads of the spaces, runs AssignReactors, and returns the thread of each space.
  std::vector<std::size_t> AssignWithLoads(const std::vector<std::uint64_t>& loads, std::uint64_t other_load = 0) {
    assignments_.resize(loads.size());
    for (std::size_t i = 0; i < loads.size(); ++i) assignments_[i].load = loads[i];
    AssignReactors(Pointers(), other_load, kReactors, {});
    return Reactors();
  }

  using ReactorIds = std::vector<std::size_t>;
  std::vector<SpaceAssignment> assignments_;
};

TEST_F(OffloadPolicyTest, NoOffloadOnLightlyLoadedNodeOrForIdleOrDominantSpace) {
  EXPECT_EQ(AssignWithLoads({200, 200, 200, 200}), (ReactorIds{0, 0, 0, 0}));
  EXPECT_EQ(AssignWithLoads({5'000, 9, 300, 200}), (ReactorIds{0, 0, 1, 2}));
}

TEST_F(OffloadPolicyTest, SingleSpaceIsOffloadedWhenDefaultSpaceIsBusy) {
  EXPECT_EQ(AssignWithLoads({2'000}), ReactorIds{0});
  EXPECT_EQ(AssignWithLoads({2'000}, 6'000), ReactorIds{1});
}

TEST_F(OffloadPolicyTest, OffloadedSpaceIsReclaimedOnlyFarPastThresholds) {
  EXPECT_EQ(AssignWithLoads({250}, 750), ReactorIds{1});
  EXPECT_EQ(AssignWithLoads({350}, 650), ReactorIds{1});
  EXPECT_EQ(AssignWithLoads({5}, 500), ReactorIds{1});
  EXPECT_EQ(AssignWithLoads({400}, 600), ReactorIds{0});
  EXPECT_EQ(AssignWithLoads({250}, 750), ReactorIds{1});
  EXPECT_EQ(AssignWithLoads({100}, 300), ReactorIds{0});
}

TEST_F(OffloadPolicyTest, BusiestSpacesAreAssignedFirstSoThatTheLoadsEvenOut) {
  EXPECT_EQ(AssignWithLoads({100, 200, 300, 400}, 3'000), (ReactorIds{3, 3, 2, 1}));
}

TEST_F(OffloadPolicyTest, SpaceGoesToClientReactorWhileItHasCapacity) {
  assignments_.assign(6, {.client_reactor = 3});
  EXPECT_EQ(AssignWithLoads(std::vector<std::uint64_t>(6, 500)), (ReactorIds{3, 3, 1, 2, 1, 2}));
}

// Small loads fluctuate a lot. Rebalancing on such differences would move spaces about once a second.
TEST_F(OffloadPolicyTest, SmallLoadFluctuationsMoveNoSpace) {
  assignments_ = {{22, 1}, {20, 1}, {21, 1}, {9, 2}, {8, 2}, {10, 3}, {12, 3}};
  RebalanceReactors(Pointers(), kReactors, {});
  EXPECT_EQ(Reactors(), (ReactorIds{1, 1, 1, 2, 2, 3, 3}));
}

TEST_F(OffloadPolicyTest, RebalancingConvergesToNearlyEqualLoads) {
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    assignments_.resize(4 + random() % 60);
    for (SpaceAssignment& assignment : assignments_) assignment = {10 + random() % 1'000, 1 + random() % 2};
    std::size_t moves = 0;
    for (ReactorIds before; std::exchange(before, Reactors()) != Reactors(); ++moves) {
      ASSERT_LE(moves, 2 * assignments_.size());
      RebalanceReactors(Pointers(), kReactors, {});
    }
    std::vector<std::uint64_t> loads(kReactors);
    for (const SpaceAssignment& assignment : assignments_) loads[assignment.reactor - 1] += assignment.load;
    const auto [min_load, max_load] = std::ranges::minmax(loads);
    EXPECT_LE(max_load - min_load, std::max<std::uint64_t>(max_load / 5, 1'515));
  }
}

TEST_F(OffloadPolicyTest, ClientReactorIsUsedIfItExistsAndHalfOfTheSpaceFitsItsShare) {
  assignments_ = {{0, 2}, {0, 3}, {0, 0, 2}, {0, 0, 4}};
  EXPECT_EQ(AssignWithLoads({100, 240, 100, 10}, 3'000), (ReactorIds{2, 3, 2, 1}));
  AssignReactors(Pointers(), 3'000, 0, {});
  RebalanceReactors(Pointers(), 0, {});
  EXPECT_EQ(Reactors(), (ReactorIds{0, 0, 0, 0}));
}

TEST_F(OffloadPolicyTest, RebalancingMovesTheLargestSpaceWithinTwoThirdsOfAGapAboveAFifth) {
  const std::vector<std::pair<std::vector<SpaceAssignment>, ReactorIds>> cases = {
      {{{1'900, 1}, {100, 1}, {1'600, 2}, {9'000, 0}}, {1, 1, 2, 0}},
      {{{1'900, 1}, {100, 1}, {1'599, 2}, {9'000, 0}}, {1, 2, 2, 0}},
      {{{50, 1}, {400, 1}, {400, 1}, {401, 1}, {49, 1}, {700, 2}}, {1, 2, 1, 1, 1, 2}},
      {{{900, 1}, {100, 2}}, {1, 2}}};
  for (const auto& [before, expected] : cases) {
    assignments_ = before;
    RebalanceReactors(Pointers(), 2, {});
    EXPECT_EQ(Reactors(), expected);
  }
}

}  // namespace
}  // namespace quorate::spaces
