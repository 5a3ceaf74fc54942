// Tests Strand: where its tasks run, and that tasks and timers survive moves in order.
#include "worker/strand.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "env/disk_testing.h"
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

// Uses manual executors instead of threads, which fixes the order of moves, tasks and timers.
class StrandMovesTest : public testing::Test, public env::Clock {
 protected:
  std::uint64_t MonotonicNs() const override { return now_ns_; }
  std::int64_t WallNs() const override { return 0; }

  // The task logs its name, with a star if it runs as a task of an offloaded strand.
  Strand::Task Log(const char* name) {
    return [this, name] { log_.append(name).append(Strand::CallerIsOffloaded() ? "*" : ""); };
  }
  std::string RunFor(std::uint64_t ns) {
    for (const std::uint64_t step_ns : {std::uint64_t{0}, ns}) {
      now_ns_ += step_ns;
      worker_.RunFor(step_ns);
      main_.RunFor(step_ns);
    }
    return std::exchange(log_, {});
  }

  std::uint64_t now_ns_ = 1000;
  std::string log_;
  env::ManualExecutor main_, worker_;
  std::shared_ptr<Strand> strand_ = std::make_shared<Strand>(main_, *this, true);
  env::Executor& executor_ = strand_->executor();
};

TEST_F(StrandMovesTest, TasksFollowTheStrandAndRunInlineOnlyIfNoneIsQueued) {
  executor_.Post(Log("a"));
  strand_->Offload(worker_);
  executor_.Dispatch(Log("b"));
  executor_.Post([this] { EXPECT_TRUE(strand_->IsOnCallingThread()); });
  main_.RunDue();
  EXPECT_EQ(log_, "");
  EXPECT_EQ(worker_.waiting(), 1U);
  EXPECT_EQ(RunFor(0), "a*b*");
  EXPECT_FALSE(strand_->IsOnCallingThread());
  strand_->RunOnStrand(Log("c"));
  strand_->Reclaim();
  EXPECT_TRUE(strand_->IsOnCallingThread());
  strand_->RunOnStrand(Log("d"));
  EXPECT_EQ(main_.waiting(), 1U);
  EXPECT_EQ(RunFor(0), "cd");
  strand_->RunOnStrand(Log("e"));
  EXPECT_EQ(log_, "e");
}

TEST_F(StrandMovesTest, TasksForTheMainThreadWakeItOnceAndArriveEvenIfTheWorkerStalls) {
  strand_->Offload(worker_);
  for (const char* name : {"a", "b"}) executor_.Post([this, name] { strand_->RunOnMain(Log(name)); });
  worker_.RunDue();
  EXPECT_EQ(main_.waiting(), 1U);
  EXPECT_EQ(RunFor(0), "ab");
  executor_.Post([this] { strand_->RunOnMain(Log("c")); });
  EXPECT_EQ(RunFor(0), "c");
  executor_.Post([this] { strand_->RunOnMain(Log("d")); });
  worker_.RunFirst();
  strand_->Reclaim();
  strand_->RunOnMain(Log("e"));
  main_.RunDue();
  strand_->RunOnMain(Log("f"));
  EXPECT_EQ(log_, "def");
}

TEST_F(StrandMovesTest, ReturnToMainAndPinReclaimTheStrand) {
  strand_->Offload(worker_);
  executor_.Post([this] { strand_->ReturnToMain(Log("a")); });
  EXPECT_EQ(RunFor(0), "a");
  strand_->ReturnToMain(Log("b"));
  EXPECT_EQ(log_, "b");
  std::shared_ptr<const void> pin = strand_->Pin();
  strand_->Pin().reset();
  EXPECT_EQ(main_.waiting(), 0U);
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(strand_->TakeWasPinned());
  pin.reset();
  EXPECT_FALSE(strand_->TakeWasPinned());
  strand_->Offload(worker_);
  strand_->Pin().reset();
  EXPECT_FALSE(strand_->offloaded());
  EXPECT_TRUE(strand_->TakeWasPinned());
}

TEST_F(StrandMovesTest, BusyStrandYieldsItsThreadAfterFourRounds) {
  const Strand::Task repeat = [&] {
    if (log_.append("s").size() < 7) executor_.Post(repeat);
  };
  executor_.Post(repeat);
  main_.Post(Log("-"));
  EXPECT_EQ(RunFor(0), "ssss-ss");
}

TEST_F(StrandMovesTest, TimersKeepTheirDeadlinesAcrossMovesAndFireOnce) {
  executor_.After(10, Log("a"));
  executor_.After(20, Log("b"));
  executor_.After(30, Log("d"));
  EXPECT_EQ(RunFor(4), "");
  strand_->Offload(worker_);
  EXPECT_EQ(main_.waiting(), 0U);
  EXPECT_EQ(RunFor(5), "");
  EXPECT_EQ(RunFor(1), "a*");
  now_ns_ += 15;  // The worker stalls.
  strand_->Reclaim();
  executor_.After(4, Log("c"));
  EXPECT_EQ(RunFor(0), "b");
  EXPECT_EQ(RunFor(4), "c");
  EXPECT_EQ(RunFor(1), "d");
  EXPECT_EQ(RunFor(100), "");
}

TEST_F(StrandMovesTest, TimerIdsOfTheWorkerAreNeverCancelledOnTheMainThread) {
  for (int i = 0; i < 4; ++i) main_.After(10, Log("m"));
  executor_.Cancel(executor_.After(10, Log("a")));
  EXPECT_EQ(main_.waiting(), 4U);
  const env::TimerId timer = executor_.After(10, Log("b"));
  executor_.After(10, Log("c"));
  strand_->Offload(worker_);
  RunFor(0);
  strand_->Reclaim();
  for (int i = 0; i < 2; ++i) executor_.Cancel(timer);
  strand_->Offload(worker_);
  EXPECT_EQ(RunFor(10), "c*mmmm");
}

TEST_F(StrandMovesTest, TimerOfADestroyedStrandDoesNotFire) {
  executor_.After(10, Log("a"));
  executor_.After(20, Log("b"));
  EXPECT_EQ(RunFor(10), "a");
  strand_.reset();
  EXPECT_EQ(RunFor(10), "");
}

}  // namespace
}  // namespace quorate::worker
