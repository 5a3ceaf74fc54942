#include "replica/ticker.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "replica/snapshot_testing.h"

namespace quorate::replica {
namespace {

class TickerTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kTickNs = 1000;
  using Rings = std::vector<std::pair<std::uint64_t, std::uint64_t>>;  // when, since the test began; ticks

  // A clock that runs on while its thread is held up.
  struct RunawayClock final : env::Clock {
    explicit RunawayClock(const VirtualLoop& of) : loop(of) {}
    std::uint64_t MonotonicNs() const override { return loop.MonotonicNs() + stall_ns; }
    std::int64_t WallNs() const override { return 0; }
    const VirtualLoop& loop;
    std::uint64_t stall_ns = 0;
  };

  Ticker::Ring Noting() {
    return [this](std::uint64_t ticks) { rings_.emplace_back(loop_.MonotonicNs() - began_ns_, ticks); };
  }

  VirtualLoop loop_;
  RunawayClock clock_{loop_};
  const std::uint64_t began_ns_ = loop_.MonotonicNs();
  Rings rings_;
  Ticker ticker_{{kTickNs, 0, 10}, loop_, clock_, Noting()};
};

TEST_F(TickerTest, RingsOnceForAllTicksOfARest) {
  ticker_.Start();
  ticker_.RingWithin(4);
  loop_.RunFor(4 * kTickNs);
  ticker_.RingWithin(100);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(rings_, (Rings{{4 * kTickNs, 4}, {10 * kTickNs, 6}}));
}

TEST_F(TickerTest, AnEventTakesWhatHasPassedAndMayShortenTheRest) {
  ticker_.Start();
  ticker_.RingWithin(10);
  loop_.RunFor(3 * kTickNs + kTickNs / 2);
  EXPECT_EQ(ticker_.TakeElapsed(), 3u);
  EXPECT_EQ(ticker_.TakeElapsed(), 0u);
  ticker_.RingWithin(2);
  ticker_.RingWithin(5);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(rings_, (Rings{{5 * kTickNs, 2}}));
}

TEST_F(TickerTest, OfAHoldUpOneRestCounts) {
  ticker_.Start();
  ticker_.RingWithin(10);
  clock_.stall_ns = 500 * kTickNs;
  EXPECT_EQ(ticker_.TakeElapsed(), 9u);
  loop_.RunFor(10 * kTickNs);
  ticker_.RingWithin(3);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(rings_, (Rings{{10 * kTickNs, 1}, {13 * kTickNs, 3}}));
}

TEST_F(TickerTest, NothingCountsWhileItIsStopped) {
  ticker_.Start();
  ticker_.RingWithin(1);
  ticker_.Stop();
  ticker_.RingWithin(1);
  loop_.RunFor(25 * kTickNs);
  EXPECT_EQ(ticker_.TakeElapsed(), 0u);
  ticker_.Start();
  ticker_.RingWithin(100);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(rings_, (Rings{{30 * kTickNs, 5}}));
}

TEST_F(TickerTest, ThoseOfANodeRingTogetherWheneverTheyBegan) {
  const Ticker::Grid grid{kTickNs, kTickNs / 4, 10};
  Ticker early(grid, loop_, clock_, Noting());
  Ticker late(grid, loop_, clock_, Noting());
  early.Start();
  early.RingWithin(100);
  loop_.RunFor(6 * kTickNs + 1);
  late.Start();
  late.RingWithin(100);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(rings_, (Rings{{10 * kTickNs - grid.phase_ns, 10}, {10 * kTickNs - grid.phase_ns, 4}}));
}

}  // namespace
}  // namespace quorate::replica
