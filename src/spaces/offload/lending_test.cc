#include "spaces/offload/lending.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <utility>
#include <vector>

namespace quorate::fleet {
namespace {

class OffloadPolicyTest : public testing::Test {
 protected:
  static constexpr std::size_t kReactors = 3;

  std::vector<SpaceAssignment*> All() {
    std::vector<SpaceAssignment*> all(assignments_.size());
    std::ranges::transform(assignments_, all.begin(), [](SpaceAssignment& assignment) { return &assignment; });
    return all;
  }
  std::vector<std::size_t> Reactors() const {
    std::vector<std::size_t> reactors(assignments_.size());
    std::ranges::transform(assignments_, reactors.begin(), &SpaceAssignment::reactor);
    return reactors;
  }
  // The reactors of spaces that have these loads now.
  std::vector<std::size_t> With(const std::vector<std::uint64_t>& loads, std::uint64_t other_load = 0) {
    assignments_.resize(loads.size());
    for (std::size_t i = 0; i < loads.size(); ++i) assignments_[i].load = loads[i];
    Place(All(), other_load, kReactors, {});
    return Reactors();
  }

  using At = std::vector<std::size_t>;
  std::vector<SpaceAssignment> assignments_;
};

TEST_F(OffloadPolicyTest, ACalmNodeLendsNothingAndNoNodeWhatIsIdleOrLarge) {
  EXPECT_EQ(With({200, 200, 200, 200}), (At{0, 0, 0, 0}));
  EXPECT_EQ(With({5'000, 9, 300, 200}), (At{0, 0, 1, 2}));
}

TEST_F(OffloadPolicyTest, OneSpaceGetsOutFromBehindABusyDefault) {
  EXPECT_EQ(With({2'000}), At{0});
  EXPECT_EQ(With({2'000}, 6'000), At{1});
}

TEST_F(OffloadPolicyTest, WhatIsLentComesBackOnlyWellBeyondTheBounds) {
  EXPECT_EQ(With({250}, 750), At{1});
  EXPECT_EQ(With({350}, 650), At{1});
  EXPECT_EQ(With({5}, 500), At{1});
  EXPECT_EQ(With({400}, 600), At{0});
  EXPECT_EQ(With({250}, 750), At{1});
  EXPECT_EQ(With({100}, 300), At{0});
}

TEST_F(OffloadPolicyTest, ASpaceGoesToItsClientsWhileThereIsRoom) {
  assignments_.assign(6, {.client_reactor = 3});
  EXPECT_EQ(With(std::vector<std::uint64_t>(6, 500)), (At{3, 3, 1, 2, 1, 2}));
}

// Seven applications at 15 requests a second changed their reactors about once a second.
TEST_F(OffloadPolicyTest, SmallLoadsThatWaverMoveNothing) {
  assignments_ = {{22, 1}, {20, 1}, {21, 1}, {9, 2}, {8, 2}, {10, 3}, {12, 3}};
  Even(All(), kReactors, {});
  EXPECT_EQ(Reactors(), (At{1, 1, 1, 2, 2, 3, 3}));
}

TEST_F(OffloadPolicyTest, EveningComesToRestAndLeavesNoMoveThatWouldHelpMuch) {
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    assignments_.resize(4 + random() % 60);
    for (SpaceAssignment& assignment : assignments_) assignment = {10 + random() % 1'000, 1 + random() % 2};
    std::size_t moves = 0;
    for (At before; std::exchange(before, Reactors()) != Reactors(); ++moves) {
      ASSERT_LE(moves, 2 * assignments_.size());
      Even(All(), kReactors, {});
    }
    std::vector<std::uint64_t> loads(kReactors);
    for (const SpaceAssignment& assignment : assignments_) loads[assignment.reactor - 1] += assignment.load;
    const auto [least, most] = std::ranges::minmax(loads);
    EXPECT_LE(most - least, std::max<std::uint64_t>(most / 5, 1'515));
  }
}

}  // namespace
}  // namespace quorate::fleet
