// Strand is an executor that can move between threads. It runs its tasks one at a time, either on the main thread or on
// the worker thread to which it is offloaded, and its timers move with it. All code of one space runs on one strand, so
// a space needs no locks. See spaces/offload/space_scheduler.h for when a strand moves.
//
// Post may be called from any thread. Offload, Reclaim and Pin must be called on the main thread. While the strand is
// not offloaded, the main thread may access everything that the strand's tasks may access.
//
// Invariants:
//  1. Posted tasks keep their order across moves. So do the tasks of RunOnStrand, and those of RunOnMain.
//  2. When Reclaim returns, no task of the strand runs on another thread, and the main thread sees the effects of all
//     earlier tasks. Tasks never wait for another thread, so Reclaim blocks only until the running tasks have finished.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "env/executor.h"

namespace quorate::worker {

class Strand final : public std::enable_shared_from_this<Strand>, private env::Executor {
 public:
  using Task = std::function<void()>;

  // A strand that is not `movable` is never offloaded and has no overhead: executor() returns `main_thread`.
  Strand(env::Executor& main_thread, const env::Clock& clock, bool movable)
      : main_thread_(main_thread), clock_(clock), movable_(movable) {}

  env::Executor& executor() { return movable_ ? *this : main_thread_; }
  bool movable() const { return movable_; }
  bool offloaded() const { return offloaded_; }
  bool IsOnCallingThread() const { return !offloaded_ || current_offloaded == this; }
  static bool CallerIsOffloaded() { return current_offloaded != nullptr; }  // True in a task of an offloaded strand.

  // Moves the strand to `reactor`. REQUIRES that the strand is neither offloaded nor pinned, and that the caller is not
  // one of its tasks.
  void Offload(env::Executor& reactor);
  // Moves the strand back to the main thread. Does nothing if it is already there.
  void Reclaim();
  // Reclaims the strand, and keeps it on the main thread until the last copy of the result is destroyed.
  [[nodiscard]] std::shared_ptr<const void> Pin();
  bool pinned() const { return pin_token_.use_count() > 1; }
  bool TakeWasPinned() { return std::exchange(was_pinned_, false) || pinned(); }  // Since the previous call.

  // Runs `task` on the strand. Call this on the main thread. The task runs synchronously if the strand is not offloaded
  // and no earlier task of this kind is queued.
  template <class Work>
  void RunOnStrand(Work&& task) {
    if (offloaded_ || incoming_ != 0) return QueueForStrand(std::forward<Work>(task));
    task();
  }
  // Runs `task` on the main thread, synchronously under the same conditions. Call this on the strand. The strand may be
  // running concurrently, so `task` must not access the strand's state.
  template <class Work>
  void RunOnMain(Work&& task) {
    if (offloaded_ || outgoing_ != 0) return QueueForMain(std::forward<Work>(task));
    task();
  }
  // Reclaims the strand and then runs `task` on the main thread. Call this on the strand, for rare events only.
  void ReturnToMain(Task task = [] {});

 private:
  struct Timer {
    std::uint64_t due_ns = 0;
    Task task;
    std::uint64_t epoch = 0;  // The epoch in which the timer was armed on an executor.
    env::TimerId executor_timer = 0;
  };

  void Post(Task task) override;
  void Dispatch(Task task) override { RunOnStrand(std::move(task)); }
  env::TimerId After(std::uint64_t delay_ns, Task task) override;
  void Cancel(env::TimerId timer) override;

  void MoveTo(env::Executor& to);
  void Schedule(std::unique_lock<std::mutex> lock);
  template <class Work>
  void RunInEpoch(std::uint64_t epoch, Work work);
  void RunPosted();
  void ArmTimer(env::TimerId id, Timer& timer, std::uint64_t delay_ns);
  void RearmTimers();
  void QueueForStrand(Task task);
  void QueueForMain(Task task);
  void DrainMainQueue();

  static inline thread_local const Strand* current_offloaded = nullptr;

  env::Executor& main_thread_;
  const env::Clock& clock_;
  const bool movable_;

  // The main thread changes these three fields while it holds both mutexes. Each move starts a new epoch. Callbacks
  // that an earlier epoch left on an executor do nothing.
  bool offloaded_ = false;
  env::Executor* current_executor_ = &main_thread_;
  std::uint64_t epoch_ = 1;
  std::atomic<std::uint64_t> open_epoch_ = 1;               // Tasks may start only in this epoch.
  std::atomic<std::uint32_t> incoming_ = 0, outgoing_ = 0;  // Queued tasks of RunOnStrand and RunOnMain.

  std::mutex run_mutex_;  // Held while tasks run.
  std::vector<Task> batch_;
  std::map<env::TimerId, Timer> timers_;
  env::TimerId last_timer_ = 0;
  std::uint64_t timers_epoch_ = 1;

  std::mutex mutex_;
  std::vector<Task> posted_, main_queue_;
  bool scheduled_ = false;  // current_executor_ is going to run posted_.

  std::shared_ptr<const void> pin_token_;
  bool was_pinned_ = false;
};

}  // namespace quorate::worker
