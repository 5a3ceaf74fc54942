#include "base/lifetime_guard.h"

#include <gtest/gtest.h>

#include <functional>
#include <optional>

namespace quorate {
namespace {

TEST(LifetimeGuardTest, GuardedCallbackRunsOnlyWhileTheLifetimeExists) {
  std::optional<LifetimeGuard> lifetime(std::in_place);
  int sum = 0;
  const std::function<void(int)> add = lifetime->Guard([&sum](int value) { sum += value; });
  add(1);
  lifetime.reset();
  add(2);
  EXPECT_EQ(sum, 1);
}

TEST(LifetimeGuardTest, EndExpiresEarlierAndLaterTokens) {
  LifetimeGuard lifetime;
  const LifetimeGuard::Token earlier = lifetime.token();
  EXPECT_FALSE(earlier.expired());
  lifetime.End();
  EXPECT_TRUE(lifetime.ended());
  EXPECT_TRUE(earlier.expired());
  EXPECT_TRUE(lifetime.token().expired());
}

}  // namespace
}  // namespace quorate
