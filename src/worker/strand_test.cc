// Tests Strand on real threads: where its tasks run, and that tasks and timers survive moves in order.
#include "worker/strand.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <random>
#include <thread>
#include <vector>

#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"

namespace quorate::worker {
namespace {

constexpr std::uint64_t kTimeoutNs = kMinute;

class TestWorker {
 public:
  TestWorker() = default;
  ~TestWorker() {
    executor.Post([this] { executor.Stop(); });
    thread.join();
  }
  TestWorker(const TestWorker&) = delete;
  TestWorker& operator=(const TestWorker&) = delete;

  env::AsioExecutor executor;
  std::thread thread{[this] { executor.Run(); }};
};

class StrandTest : public testing::Test {
 protected:
  // Runs `task` on the strand, and waits until its result has reached the main thread.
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
  std::array<TestWorker, 2> workers_;
};

TEST_F(StrandTest, RunsOnWorkerWhenOffloadedAndOnMainWhenPinned) {
  const auto thread_id = [] { return std::this_thread::get_id(); };
  EXPECT_EQ(RunAndWait(thread_id), thread_id());
  strand_->Offload(workers_[0].executor);
  EXPECT_FALSE(strand_->IsOnCallingThread());
  EXPECT_EQ(RunAndWait(thread_id), workers_[0].thread.get_id());
  EXPECT_TRUE(RunAndWait([this] { return strand_->IsOnCallingThread() && Strand::CallerIsOffloaded(); }));
  const std::shared_ptr<const void> pin = strand_->Pin();
  EXPECT_TRUE(strand_->pinned());
  EXPECT_EQ(RunAndWait(thread_id), thread_id());
}

TEST_F(StrandTest, TasksRunInlineWhenNotOffloaded) {
  int run_count = 0;
  strand_->RunOnStrand([&] { ++run_count; });
  strand_->RunOnMain([&] { ++run_count; });
  strand_->ReturnToMain([&] { ++run_count; });
  EXPECT_EQ(run_count, 3);
  EXPECT_EQ(&Strand(main_thread_, clock_, false).executor(), &main_thread_);
}

TEST_F(StrandTest, ReturnToMainReclaimsBeforeRunningTask) {
  strand_->Offload(workers_[0].executor);
  std::optional<bool> was_offloaded;
  strand_->executor().Post([&] { strand_->ReturnToMain([&] { was_offloaded = strand_->offloaded(); }); });
  ASSERT_TRUE(main_thread_.RunUntil([&] { return was_offloaded.has_value(); }, kTimeoutNs));
  EXPECT_EQ(was_offloaded, false);
}

TEST_F(StrandTest, TasksOfStalledWorkerRunOnMainAfterReclaim) {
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

// The counters are not atomic, so under TSan this also checks that the strand never runs on two threads at once.
TEST_F(StrandTest, ManyMovesPreserveTaskOrderAndTimers) {
  constexpr int kTasksPerSource = 20'000;
  int dispatched = 0, posted = 0, sent = 0, received = 0, fired = 0, total = 0;
  const auto expect_in_order = [&](int& counter, int number) {
    EXPECT_EQ(counter++, number);
    ++total;
    strand_->RunOnMain([&received, sequence = sent++] { EXPECT_EQ(received++, sequence); });
  };
  std::thread poster([&] {
    for (int i = 0; i < kTasksPerSource; ++i) strand_->executor().Post([&, i] { expect_in_order(posted, i); });
  });
  std::mt19937 random(1);
  int submitted = 0;
  std::function<void()> step = [&] {
    strand_->RunOnStrand([&, i = submitted++] {
      expect_in_order(dispatched, i);
      strand_->executor().After(i % 7 * 10'000, [&] { expect_in_order(fired, fired); });
      strand_->executor().Cancel(strand_->executor().After(0, [] { ADD_FAILURE() << "it was cancelled"; }));
    });
    if (random() % 8 == 0)
      strand_->offloaded() ? strand_->Reclaim() : strand_->Offload(workers_[random() % 2].executor);
    if (submitted < kTasksPerSource) main_thread_.Post(step);
  };
  main_thread_.Post(step);
  EXPECT_TRUE(main_thread_.RunUntil([&] { return received == 3 * kTasksPerSource; }, kTimeoutNs));
  poster.join();
  strand_->Reclaim();
  EXPECT_EQ((std::array{dispatched, posted, fired, total}),
            (std::array{kTasksPerSource, kTasksPerSource, kTasksPerSource, 3 * kTasksPerSource}));
}

}  // namespace
}  // namespace quorate::worker
