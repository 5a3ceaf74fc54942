// Measures what a piece of code costs, and checks how that cost grows with the size of its input. Tests only.
//
//   EXPECT_TRUE(CostGrowsLinearly(300, [](std::size_t n) {
//     Fixture fixture(n);  // Not measured.
//     return MeasureCost([&] { fixture.Apply(request_of_size_n); });
//   }));
//
// The scenario runs at size N and at size 10N, possibly several times, so it must build its own state. Let every
// dimension of the input grow with n (for example, both the checks of a multi and the ACL entries), so that a product
// shows as n².
//
// Allocations, allocated bytes and peak bytes are counted by replacing operator new in the test program. These counts
// repeat from run to run, so their bound is tight.
//
// A loop that allocates nothing shows only in the CPU time of the calling thread, because virtual machines often have
// no instruction counter. CPU time does not advance while the thread waits for a core. Noise can only add to it, so the
// bound is wide, and a scenario fails only if it exceeds the bound in every one of several runs. Choose N so that the
// quadratic loop that the test guards against would take several milliseconds, and most of the time, at 10N.
//
// Sanitizers have their own allocator and distort CPU time. Under them the scenario runs once at size N, and the check
// always passes.
#pragma once

#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <new>
#include <ostream>

#include "base/time_units.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define QUORATE_COST_IS_MEASURED 0
#else
#define QUORATE_COST_IS_MEASURED 1
#endif

namespace quorate {

struct Cost {
  std::int64_t allocations = 0;
  std::int64_t allocated_bytes = 0;  // The sum of all allocations, including those that were freed.
  std::int64_t peak_bytes = 0;       // The most that was held at once, above the least that was held before.
  std::int64_t cpu_nanos = 0;
};

inline std::ostream& operator<<(std::ostream& out, const Cost& cost) {
  return out << cost.allocations << " allocations of " << cost.allocated_bytes << " bytes, a peak of "
             << cost.peak_bytes << " bytes, " << cost.cpu_nanos / 1000 << " us of CPU";
}

// Builds an input of size n, and returns MeasureCost() of the code under test.
using CostScenario = std::function<Cost(std::size_t n)>;

namespace cost_internal {

inline thread_local Cost current_cost;
inline thread_local std::int64_t live_bytes = 0;

inline std::int64_t ThreadCpuNanos() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return now.tv_sec * kSecond + now.tv_nsec;
}

// Some sandboxes advance the CPU clock in ticks of milliseconds, whatever clock_getres() says.
inline std::int64_t CpuClockStep() {
  const std::int64_t start = ThreadCpuNanos();
  std::int64_t now = start;
  while (now == start) now = ThreadCpuNanos();
  return now - start;
}

inline ::testing::AssertionResult CheckGrowth(std::size_t n, const CostScenario& scenario, std::int64_t count_factor,
                                              std::int64_t cpu_factor) {
  constexpr int kRuns = 8;
  constexpr std::int64_t kSpareAllocations = 64;
  constexpr std::int64_t kSpareBytes = 16 << 10;
  constexpr std::int64_t kSpareNanos = 300'000;
  constexpr std::int64_t kPageFaultNanosPerByte = 2;  // Only the larger run may need new pages from the kernel.

  scenario(n);  // The first run also pays for static initializers and cold caches.
  if (!QUORATE_COST_IS_MEASURED) return ::testing::AssertionSuccess();
  Cost small;
  Cost large;
  for (int run = 0; run < kRuns; ++run) {
    small = scenario(n);
    large = scenario(10 * n);
    // A container that doubles its capacity may be full at N and half empty at 10N, so bytes get twice the factor.
    if (large.allocations > count_factor * small.allocations + kSpareAllocations ||
        large.allocated_bytes > 2 * count_factor * small.allocated_bytes + kSpareBytes ||
        large.peak_bytes > 2 * count_factor * small.peak_bytes + kSpareBytes) {
      break;
    }
    if (large.cpu_nanos <=
        cpu_factor * (small.cpu_nanos + CpuClockStep()) + kSpareNanos + kPageFaultNanosPerByte * large.peak_bytes) {
      return ::testing::AssertionSuccess();
    }
  }
  return ::testing::AssertionFailure() << "the cost grows too fast\n  size " << n << ": " << small << "\n  size "
                                       << 10 * n << ": " << large;
}

}  // namespace cost_internal

// Runs `code` and returns what it cost on the calling thread. Calls must not be nested.
template <class Code>
Cost MeasureCost(Code&& code) {
  cost_internal::current_cost = {};
  cost_internal::live_bytes = 0;
  const std::int64_t start = cost_internal::ThreadCpuNanos();
  code();
  Cost cost = cost_internal::current_cost;
  cost.cpu_nanos = cost_internal::ThreadCpuNanos() - start;
  return cost;
}

// Succeeds if size 10N costs about ten times as much as size N, or less. N log N passes, and N² does not.
inline ::testing::AssertionResult CostGrowsLinearly(std::size_t n, const CostScenario& scenario) {
  return cost_internal::CheckGrowth(n, scenario, /*count_factor=*/14, /*cpu_factor=*/30);
}

// Succeeds if size 10N costs about as much as size N. Use it where n is the amount of data that a request must not
// visit.
inline ::testing::AssertionResult CostStaysFlat(std::size_t n, const CostScenario& scenario) {
  return cost_internal::CheckGrowth(n, scenario, /*count_factor=*/2, /*cpu_factor=*/4);
}

}  // namespace quorate

#if QUORATE_COST_IS_MEASURED
// These are weak so that several files of one test program can include this header. The standard library's array and
// nothrow forms call them.
// NOLINTBEGIN(misc-definitions-in-headers, cppcoreguidelines-no-malloc)
[[gnu::weak]] void* operator new(std::size_t size) {
  using quorate::cost_internal::current_cost;
  using quorate::cost_internal::live_bytes;
  void* block = std::malloc(std::max<std::size_t>(size, 1));
  if (block == nullptr) throw std::bad_alloc();
  const auto bytes = static_cast<std::int64_t>(malloc_usable_size(block));
  ++current_cost.allocations;
  current_cost.allocated_bytes += bytes;
  live_bytes += bytes;
  current_cost.peak_bytes = std::max(current_cost.peak_bytes, live_bytes);
  return block;
}

[[gnu::weak]] void operator delete(void* block) noexcept {
  using quorate::cost_internal::live_bytes;
  // Freeing what was allocated before the measurement must not hide later allocations.
  live_bytes = std::max<std::int64_t>(live_bytes - static_cast<std::int64_t>(malloc_usable_size(block)), 0);
  std::free(block);
}

[[gnu::weak]] void operator delete(void* block, std::size_t /*size*/) noexcept {
  operator delete(block);
}
// NOLINTEND(misc-definitions-in-headers, cppcoreguidelines-no-malloc)
#endif
