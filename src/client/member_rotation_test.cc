#include "client/member_rotation.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace quorate::client {
namespace {

TEST(MemberRotationTest, VisitsEveryMemberBeforeItPauses) {
  const std::pair<RotationOptions, std::string> cases[] = {
      {{}, "abc abc "}, {{.first = 4}, "bca bca "}, {{.first = 1, .backwards = true}, "bac bac "}};
  for (const auto& [options, expected] : cases) {
    MemberRotation<char> rotation({'a', 'b', 'c'}, options);
    std::string visited;
    for (int i = 0; i < 6; ++i) {
      visited += rotation.current();
      if (rotation.FailOver() != 0) visited += ' ';
    }
    EXPECT_EQ(visited, expected);
  }
}

TEST(MemberRotationTest, PausesGrowUpToTheLimitUntilTheyAreReset) {
  MemberRotation<char> rotation({'a'}, {.pause_ns = 1000, .doublings_max = 2});
  for (int outage = 0; outage < 2; ++outage, rotation.ResetBackoff()) {
    for (const std::uint64_t longest : {1000U, 2000U, 4000U, 4000U}) {
      const std::uint64_t pause = rotation.FailOver();
      EXPECT_GT(pause, longest / 2);
      EXPECT_LE(pause, longest);
    }
  }
}

TEST(MemberRotationTest, NewListKeepsTheCurrentMemberIfItIsListed) {
  MemberRotation<char> rotation({'a', 'b'}, {.first = 1});
  rotation.Assign({'c', 'd', 'b'}, rotation.current());
  EXPECT_EQ(rotation.current(), 'b');
  rotation.Assign({'e', 'f'}, rotation.current());
  EXPECT_EQ(rotation.current(), 'e');
  EXPECT_EQ(rotation.After('b'), 'e');
  EXPECT_EQ(rotation.After('e'), 'f');
}

}  // namespace
}  // namespace quorate::client
