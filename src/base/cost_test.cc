#include "base/testing/cost.h"

#include <string>
#include <vector>

namespace quorate {
namespace {

Cost CostOfEmptyLoop(std::size_t steps) {
  return MeasureCost([steps] {
    for (volatile std::size_t i = 0; i < steps;) i = i + 1;
  });
}

Cost CostOfStrings(std::size_t count, std::size_t length) {
  return MeasureCost([&] { const std::vector<std::string> strings(count, std::string(length, 'x')); });
}

TEST(Cost, LinearCodePassesGrowthCheck) {
  EXPECT_TRUE(CostGrowsLinearly(100'000, CostOfEmptyLoop));
  EXPECT_TRUE(CostGrowsLinearly(1000, [](std::size_t n) { return CostOfStrings(n, 100); }));
  EXPECT_TRUE(CostStaysFlat(1000, [](std::size_t) { return CostOfStrings(100, 100); }));
}

#if QUORATE_COST_IS_MEASURED
TEST(Cost, QuadraticMemoryFailsGrowthCheck) {
  EXPECT_FALSE(CostGrowsLinearly(100, [](std::size_t n) { return CostOfStrings(n, n); }));
  EXPECT_FALSE(CostStaysFlat(100, [](std::size_t n) { return CostOfStrings(n, 100); }));
}

// The loop is cubic so that noise in the smaller run cannot make it pass.
TEST(Cost, SuperlinearLoopWithoutAllocationsFailsGrowthCheck) {
  EXPECT_FALSE(CostGrowsLinearly(20, [](std::size_t n) { return CostOfEmptyLoop(2 * n * n * n); }));
}

TEST(Cost, PeakExcludesFreedMemory) {
  const Cost cost = MeasureCost([] {
    for (int i = 0; i < 10; ++i) operator delete(operator new(1000));
  });
  EXPECT_EQ(cost.allocations, 10);
  EXPECT_GE(cost.allocated_bytes, 10'000);
  EXPECT_LT(cost.peak_bytes, 1100);
}
#endif

}  // namespace
}  // namespace quorate
