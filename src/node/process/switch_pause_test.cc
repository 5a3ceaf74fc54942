#include "node/process/switch_pause.h"

#include <gtest/gtest.h>

#include "base/time_units.h"

namespace quorate::server {
namespace {

TEST(SwitchPauseTest, ClaimsWhoseRenewalMayFallIntoThePauseAreNamedShortestFirst) {
  const std::string text = DescribePause(
      2500 * kMillisecond, {{"lease a", 6 * kSecond}, {"lease b", 7 * kSecond}, {"session c", 1500 * kMillisecond}});

  EXPECT_EQ(text,
            "expected pause: about 3 s\n"
            "sessions and leases at risk: 2 of 3\n"
            "  session c, which lasts 1.5 s\n"
            "  lease a, which lasts 6 s\n");
}

TEST(SwitchPauseTest, LongListIsCutShortButCountedInFull) {
  const std::string text = DescribePause(kSecond, std::vector<RenewedClaim>(1000, {"lease a", kSecond}));

  EXPECT_TRUE(text.contains("at risk: 1000 of 1000\n"));
  EXPECT_TRUE(text.ends_with(" more\n"));
}

}  // namespace
}  // namespace quorate::server
