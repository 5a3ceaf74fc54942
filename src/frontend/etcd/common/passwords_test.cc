#include "frontend/etcd/common/passwords.h"

#include <gtest/gtest.h>

#include <functional>
#include <latch>
#include <thread>
#include <utility>

#include "env/disk_testing.h"
#include "env/posix/os_random.h"

namespace quorate::frontend::etcd {
namespace {

// Blocks Post calls from other threads until the test calls Open.
class GatedExecutor final : public env::Executor {
 public:
  void Post(std::function<void()> task) override {
    if (std::this_thread::get_id() != test_thread_) gate_.wait();
    queue_.Post(std::move(task));
  }
  env::TimerId After(std::uint64_t delay_ns, std::function<void()> task) override {
    return queue_.After(delay_ns, std::move(task));
  }
  void Cancel(env::TimerId timer) override { queue_.Cancel(timer); }
  void Open() { gate_.count_down(); }
  bool RunUntil(const std::function<bool()>& ready) { return queue_.RunUntil(ready); }

 private:
  const std::thread::id test_thread_ = std::this_thread::get_id();
  std::latch gate_{1};
  env::QueueExecutor queue_;
};

TEST(PasswordsTest, CheckIsRefusedWhenQueueIsFull) {
  constexpr std::size_t kRequests = Passwords::kWaitingMax + 2;  // One request is already being checked.
  GatedExecutor executor;
  env::OsRandom random;
  Passwords passwords(executor, random, kBcryptCostMin, /*apart=*/true);
  std::size_t completed = 0, refused = 0;
  for (std::size_t i = 0; i < kRequests; ++i) {
    passwords.Check("secret", "no hash", [&](const Result<bool>& matches) {
      ++completed;
      refused += matches.ok() ? 0 : 1;
    });
  }
  executor.Open();
  EXPECT_TRUE(executor.RunUntil([&] { return completed == kRequests; }));
  EXPECT_GE(refused, 1u);
  EXPECT_LE(refused, 2u) << "the first may not have been begun yet";
}

}  // namespace
}  // namespace quorate::frontend::etcd
