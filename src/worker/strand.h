// Strand: an executor that moves. Its tasks run one after another, at home or on the reactor that it is lent to, and
// its timers go with it. All that belongs to one space runs on one, so the space needs no locks wherever it is.
//
// Made by spaces::Site, lent by spaces::forwarding::Lender. Thread rule: Post from any thread; Lend, Recall and Keep at
// home; the rest from its own tasks, or at home. While it is not lent, home may touch all that its tasks may.
// Invariants:
//  1. Posted tasks keep their order over any moves. So do dispatched ones, and those that go ToHome.
//  2. When Recall returns, none of its tasks runs elsewhere, and home sees all that they did. Tasks wait for nobody, so
//     that takes as long as one of its turns at most.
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

  // One that is not `movable` is never lent, and costs nothing: its executor is home's.
  Strand(env::Executor& main_thread, const env::Clock& clock, bool movable)
      : main_thread_(main_thread), clock_(clock), movable_(movable) {}

  env::Executor& executor() { return movable_ ? *this : main_thread_; }
  bool movable() const { return movable_; }
  bool offloaded() const { return offloaded_; }
  bool IsOnCallingThread() const { return !offloaded_ || current_offloaded == this; }
  static bool CallerIsOffloaded() { return current_offloaded != nullptr; }  // in a task of one that is lent

  void Offload(env::Executor& reactor);  // REQUIRES that it is neither lent nor kept, and not from its own tasks
  void Reclaim();
  // Recalls it; it is kept until the last copy of the result is gone.
  [[nodiscard]] std::shared_ptr<const void> Pin();
  bool pinned() const { return pin_token_.use_count() > 1; }
  bool TakeWasPinned() { return std::exchange(was_pinned_, false) || pinned(); }  // since the last call

  // Each runs `task` from inside while the strand is at home and nothing would be overtaken.
  // From home, on the strand: as Executor::Dispatch.
  template <class Work>
  void RunOnStrand(Work&& task) {
    if (offloaded_ || incoming_ != 0) return QueueForStrand(std::forward<Work>(task));
    task();
  }
  // From the strand, at home. The strand may be running elsewhere meanwhile: `task` leaves its state alone.
  template <class Work>
  void RunOnMain(Work&& task) {
    if (offloaded_ || outgoing_ != 0) return QueueForMain(std::forward<Work>(task));
    task();
  }
  // From the strand, at home and with the strand there: for what is out of the ordinary.
  void ReturnToMain(Task task = [] {});

 private:
  struct Timer {
    std::uint64_t due_ns = 0;
    Task task;
    std::uint64_t epoch = 0;  // in which it was set on a reactor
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

  // Changed by home under both locks. Stays are numbered: what was left with a reactor in a former one does nothing.
  bool offloaded_ = false;
  env::Executor* current_executor_ = &main_thread_;
  std::uint64_t epoch_ = 1;
  std::atomic<std::uint64_t> open_epoch_ = 1;               // in which tasks may still begin
  std::atomic<std::uint32_t> incoming_ = 0, outgoing_ = 0;  // that have yet to run

  std::mutex run_mutex_;  // held while tasks run
  std::vector<Task> batch_;
  std::map<env::TimerId, Timer> timers_;
  env::TimerId last_timer_ = 0;
  std::uint64_t timers_epoch_ = 1;

  std::mutex mutex_;
  std::vector<Task> posted_, main_queue_;
  bool scheduled_ = false;  // where_ will run what is posted

  std::shared_ptr<const void> pin_token_;
  bool was_pinned_ = false;
};

}  // namespace quorate::worker
