// Tests how Ticker batches ticks, aligns them to its grid, and handles stalls.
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
  using Firings = std::vector<std::pair<std::uint64_t, std::uint64_t>>;  // Time since the start, and ticks.

  // A clock that can jump ahead of the event loop, to simulate a stalled thread.
  struct StallClock final : env::Clock {
    explicit StallClock(const VirtualLoop& virtual_loop) : loop(virtual_loop) {}
    std::uint64_t MonotonicNs() const override { return loop.MonotonicNs() + stall_ns; }
    std::int64_t WallNs() const override { return 0; }
    const VirtualLoop& loop;
    std::uint64_t stall_ns = 0;
  };

  Ticker::Callback RecordFirings() {
    return [this](std::uint64_t ticks) { firings_.emplace_back(loop_.MonotonicNs() - start_ns_, ticks); };
  }

  VirtualLoop loop_;
  StallClock clock_{loop_};
  const std::uint64_t start_ns_ = loop_.MonotonicNs();
  Firings firings_;
  Ticker ticker_{{kTickNs, 0, 10}, loop_, clock_, RecordFirings()};
};

TEST_F(TickerTest, FiresOnceForAllTicksOfOneWait) {
  ticker_.Start();
  ticker_.FireWithin(4);
  loop_.RunFor(4 * kTickNs);
  ticker_.FireWithin(100);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(firings_, (Firings{{4 * kTickNs, 4}, {10 * kTickNs, 6}}));
}

TEST_F(TickerTest, EventTakesElapsedTicksAndCanShortenWait) {
  ticker_.Start();
  ticker_.FireWithin(10);
  loop_.RunFor(3 * kTickNs + kTickNs / 2);
  EXPECT_EQ(ticker_.TakeElapsed(), 3u);
  EXPECT_EQ(ticker_.TakeElapsed(), 0u);
  ticker_.FireWithin(2);
  ticker_.FireWithin(5);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(firings_, (Firings{{5 * kTickNs, 2}}));
}

TEST_F(TickerTest, StallCountsAsAtMostOneWait) {
  ticker_.Start();
  ticker_.FireWithin(10);
  clock_.stall_ns = 500 * kTickNs;
  EXPECT_EQ(ticker_.TakeElapsed(), 9u);
  loop_.RunFor(10 * kTickNs);
  ticker_.FireWithin(3);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(firings_, (Firings{{10 * kTickNs, 1}, {13 * kTickNs, 3}}));
}

TEST_F(TickerTest, StoppedTickerCountsNoTicks) {
  ticker_.Start();
  ticker_.FireWithin(1);
  ticker_.Stop();
  ticker_.FireWithin(1);
  loop_.RunFor(25 * kTickNs);
  EXPECT_EQ(ticker_.TakeElapsed(), 0u);
  ticker_.Start();
  ticker_.FireWithin(100);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(firings_, (Firings{{30 * kTickNs, 5}}));
}

TEST_F(TickerTest, TickersOnSameGridFireTogetherRegardlessOfStartTime) {
  const Ticker::Grid grid{kTickNs, kTickNs / 4, 10};
  Ticker early(grid, loop_, clock_, RecordFirings());
  Ticker late(grid, loop_, clock_, RecordFirings());
  early.Start();
  early.FireWithin(100);
  loop_.RunFor(6 * kTickNs + 1);
  late.Start();
  late.FireWithin(100);
  loop_.RunFor(100 * kTickNs);
  EXPECT_EQ(firings_, (Firings{{10 * kTickNs - grid.phase_ns, 10}, {10 * kTickNs - grid.phase_ns, 4}}));
}

}  // namespace
}  // namespace quorate::replica
