// HomeThread: runs the executor of the tests' group in a thread of its own, beside the frontend's, as a server with
// edges does. Under ThreadSanitizer the tests then show that the two share nothing but what src/edge hands over.
//
// Used by FrontendTest when QUORATE_GROUP_THREAD is set. Thread rule: the test's thread. The group runs only inside
// ManualExecutor::RunOne of the frontend's executor; outside, the test may touch it.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "frontend/etcd/testing/fake_backend.h"
#include "worker/home.h"

namespace quorate::frontend::etcd {

class TestMainThread final : private ManualExecutor::Companion {
 public:
  // `there` is the group's executor, `here` the frontend's.
  TestMainThread(edge::MainThreadHub& hub, ManualExecutor& there, ManualExecutor& here)
      : hub_(hub), there_(there), here_(here), thread_([this] { Run(); }) {
    here_.JoinWith(this);
  }
  ~TestMainThread() override {
    here_.JoinWith(nullptr);
    Set(State::kEnds);
    thread_.join();
  }

 private:
  enum class State { kRests, kWorks, kEnds };

  bool RunBeside(std::uint64_t advance_ns, const std::function<void()>& task) override {
    const bool works = advance_ns > 0 || !there_.idle();
    advance_ns_ = advance_ns;
    if (works) Set(State::kWorks);
    if (task) task();
    WaitWhile(State::kWorks);
    return works;
  }
  void Run() {
    while (WaitWhile(State::kRests) != State::kEnds) {
      advance_ns_ > 0 ? there_.Advance(advance_ns_) : static_cast<void>(there_.RunReady());
      hub_.Publish();
      Set(State::kRests);
    }
  }
  void Set(State state) {
    const std::lock_guard lock(mutex_);
    state_ = state;
    changed_.notify_all();
  }
  State WaitWhile(State state) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return state_ != state; });
    return state_;
  }

  edge::MainThreadHub& hub_;
  ManualExecutor& there_;
  ManualExecutor& here_;
  std::uint64_t advance_ns_ = 0;
  std::mutex mutex_;
  std::condition_variable changed_;
  State state_ = State::kRests;
  std::thread thread_;
};

}  // namespace quorate::frontend::etcd
