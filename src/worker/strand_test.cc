#include "worker/strand.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <random>
#include <thread>
#include <vector>

#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"

namespace quorate::edge {
namespace {

constexpr std::uint64_t kTimeoutNs = 60'000'000'000;

class OtherReactor {
 public:
  OtherReactor() = default;
  ~OtherReactor() {
    executor.Post([this] { executor.Stop(); });
    thread.join();
  }
  OtherReactor(const OtherReactor&) = delete;
  OtherReactor& operator=(const OtherReactor&) = delete;

  env::AsioExecutor executor;
  std::thread thread{[this] { executor.Run(); }};
};

class StrandTest : public testing::Test {
 protected:
  // Runs `task` on the strand, and waits for what it tells home.
  template <class Task>
  auto RunAndWait(Task task) {
    std::optional<decltype(task())> result;
    strand_->executor().Post([&] { strand_->RunOnMain([&result, answer = task()] { result = answer; }); });
    EXPECT_TRUE(main_thread_.RunUntil([&] { return result.has_value(); }, kTimeoutNs));
    return result.value();
  }

  env::PosixClock clock_;
  env::AsioExecutor main_thread_;
  const std::shared_ptr<Strand> strand_ = std::make_shared<Strand>(main_thread_, clock_, true);
  std::array<OtherReactor, 2> others_;
};

TEST_F(StrandTest, RunsWhereItIsLent) {
  const auto where = [] { return std::this_thread::get_id(); };
  EXPECT_EQ(RunAndWait(where), where());
  strand_->Offload(others_[0].executor);
  EXPECT_FALSE(strand_->IsWithCaller());
  EXPECT_EQ(RunAndWait(where), others_[0].thread.get_id());
  EXPECT_TRUE(RunAndWait([this] { return strand_->IsWithCaller() && Strand::CallerIsAway(); }));
  const std::shared_ptr<const void> pin = strand_->Pin();
  EXPECT_TRUE(strand_->pinned());
  EXPECT_EQ(RunAndWait(where), where());
}

TEST_F(StrandTest, AtHomeNothingWaits) {
  int ran = 0;
  strand_->RunOnStrand([&] { ++ran; });
  strand_->RunOnMain([&] { ++ran; });
  strand_->ReturnToMain([&] { ++ran; });
  EXPECT_EQ(ran, 3);
  EXPECT_EQ(&Strand(main_thread_, clock_, false).executor(), &main_thread_);
}

TEST_F(StrandTest, GoesHomeWhenItAsksTo) {
  strand_->Offload(others_[0].executor);
  std::optional<bool> was_offloaded;
  strand_->executor().Post([&] { strand_->ReturnToMain([&] { was_offloaded = strand_->offloaded(); }); });
  ASSERT_TRUE(main_thread_.RunUntil([&] { return was_offloaded.has_value(); }, kTimeoutNs));
  EXPECT_EQ(was_offloaded, false);
}

TEST_F(StrandTest, WhatAReactorThatStandsStillWasGivenIsDoneAtHome) {
  env::AsioExecutor never_runs;
  std::vector<int> order;
  strand_->executor().After(0, [&] { order.push_back(3); });
  strand_->Offload(never_runs);
  strand_->RunOnStrand([&] { order.push_back(1); });
  strand_->Reclaim();
  strand_->RunOnStrand([&] { order.push_back(2); });
  ASSERT_TRUE(main_thread_.RunUntil([&] { return order.size() == 3; }, kTimeoutNs));
  EXPECT_EQ(order, (std::vector{1, 2, 3}));
}

// The counters are plain: under tsan this also shows that no two threads have the strand at once.
TEST_F(StrandTest, KeepsEveryOrderAndEveryTimerOverManyMoves) {
  constexpr int kEach = 20'000;
  int dispatched = 0, posted = 0, sent = 0, received = 0, rung = 0, all = 0;
  const auto in_turn = [&](int& counter, int number) {
    EXPECT_EQ(counter++, number);
    ++all;
    strand_->RunOnMain([&received, mine = sent++] { EXPECT_EQ(received++, mine); });
  };
  std::thread third([&] {
    for (int i = 0; i < kEach; ++i) strand_->executor().Post([&, i] { in_turn(posted, i); });
  });
  std::mt19937 random(1);
  int given = 0;
  std::function<void()> turn = [&] {
    strand_->RunOnStrand([&, i = given++] {
      in_turn(dispatched, i);
      strand_->executor().After(i % 7 * 10'000, [&] { in_turn(rung, rung); });
      strand_->executor().Cancel(strand_->executor().After(0, [] { ADD_FAILURE() << "it was cancelled"; }));
    });
    if (random() % 8 == 0) strand_->offloaded() ? strand_->Reclaim() : strand_->Offload(others_[random() % 2].executor);
    if (given < kEach) main_thread_.Post(turn);
  };
  main_thread_.Post(turn);
  EXPECT_TRUE(main_thread_.RunUntil([&] { return received == 3 * kEach; }, kTimeoutNs));
  third.join();
  strand_->Reclaim();
  EXPECT_EQ((std::array{dispatched, posted, rung, all}), (std::array{kEach, kEach, kEach, 3 * kEach}));
}

}  // namespace
}  // namespace quorate::edge
