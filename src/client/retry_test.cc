#include "client/retry.h"

#include <gtest/gtest.h>

#include <chrono>
#include <utility>

namespace quorate::client {
namespace {

TEST(RetryTest, ReturnsTheFinalResultOrTheLastOneBeforeALimit) {
  constexpr std::chrono::seconds kNone(0);
  constexpr std::chrono::hours kNeverOver(1000);
  const std::pair<Retry::Options, int> cases[] = {{{.pause = kNone}, 5},
                                                  {{.pause = kNone, .attempts_max = 3}, 3},
                                                  {{.pause = kNeverOver, .timeout = kNone}, 1},
                                                  {{.pause = kNeverOver, .stop = [] { return true; }}, 1}};
  for (const auto& [options, expected] : cases) {
    int attempts = 0;
    EXPECT_EQ(Retry(options).Until([&attempts] { return ++attempts; }, [](int result) { return result == 5; }),
              expected);
  }
}

TEST(RetryTest, StopEndsAPauseThatHasBegun) {
  int polls = 0;
  EXPECT_FALSE(SleepUnless([&polls] { return ++polls == 2; }, std::chrono::hours(1000)));
}

}  // namespace
}  // namespace quorate::client
