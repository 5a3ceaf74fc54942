// TestMainThread runs the test group's executor on its own thread, concurrently with the frontend, as in a server with
// worker threads. Under ThreadSanitizer, the tests then show that the two share only what src/worker passes between
// them. FrontendTest uses it if QUORATE_GROUP_THREAD is set.
//
// Use it on the test's thread. The group runs only during ManualExecutor::RunOne of the frontend's executor. At all
// other times, the test may access the group.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "frontend/etcd/testing/fake_backend.h"
#include "worker/main_thread_hub.h"

namespace quorate::frontend::etcd {

class TestMainThread final : private ManualExecutor::Companion {
 public:
  // `main_executor` is the group's executor, and `worker_executor` is the frontend's.
  TestMainThread(worker::MainThreadHub& hub, ManualExecutor& main_executor, ManualExecutor& worker_executor)
      : hub_(hub), main_executor_(main_executor), worker_executor_(worker_executor), thread_([this] { Run(); }) {
    worker_executor_.JoinWith(this);
  }
  ~TestMainThread() override {
    worker_executor_.JoinWith(nullptr);
    SetState(State::kStopping);
    thread_.join();
  }

 private:
  enum class State { kIdle, kRunning, kStopping };

  bool RunBeside(std::uint64_t advance_ns, const std::function<void()>& task) override {
    const bool has_work = advance_ns > 0 || !main_executor_.idle();
    advance_ns_ = advance_ns;
    if (has_work) SetState(State::kRunning);
    if (task) task();
    WaitWhile(State::kRunning);
    return has_work;
  }
  void Run() {
    while (WaitWhile(State::kIdle) != State::kStopping) {
      advance_ns_ > 0 ? main_executor_.Advance(advance_ns_) : static_cast<void>(main_executor_.RunReady());
      hub_.Publish();
      SetState(State::kIdle);
    }
  }
  void SetState(State state) {
    const std::lock_guard lock(mutex_);
    state_ = state;
    changed_.notify_all();
  }
  State WaitWhile(State state) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return state_ != state; });
    return state_;
  }

  worker::MainThreadHub& hub_;
  ManualExecutor& main_executor_;
  ManualExecutor& worker_executor_;
  std::uint64_t advance_ns_ = 0;
  std::mutex mutex_;
  std::condition_variable changed_;
  State state_ = State::kIdle;
  std::thread thread_;
};

}  // namespace quorate::frontend::etcd
