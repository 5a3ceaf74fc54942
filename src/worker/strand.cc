#include "worker/strand.h"

#include <algorithm>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::worker {
namespace {

// Tasks that the strand posts to itself run immediately, while the space is in the CPU cache. The limit keeps one
// strand from starving the other work of its thread.
constexpr int kRoundsPerTurn = 4;
constexpr std::size_t kStrandRetainedCapacity = 64;  // Capacity above this is freed after a burst.

}  // namespace

// ---- moving

void Strand::Offload(env::Executor& reactor) {
  CHECK(movable_ && !offloaded_ && !pinned());
  for (const auto& [id, timer] : timers_) {
    if (timer.epoch == epoch_) main_thread_.Cancel(timer.executor_timer);
  }
  MoveTo(reactor);
}

void Strand::Reclaim() {
  CHECK(!CallerIsOffloaded());
  if (!offloaded_) return;
  MoveTo(main_thread_);
  if (outgoing_ != 0)
    main_thread_.Post([self = shared_from_this()] { self->DrainMainQueue(); });  // The worker may be stalled.
}

std::shared_ptr<const void> Strand::Pin() {
  Reclaim();
  was_pinned_ = true;
  if (pin_token_ == nullptr) pin_token_ = std::make_shared<bool>();
  return pin_token_;
}

void Strand::ReturnToMain(Task task) {
  if (!offloaded_) return task();
  main_thread_.Post([self = shared_from_this(), task = std::move(task)] {
    self->Reclaim();
    task();
  });
}

// The epoch is closed first. Otherwise a busy worker could keep reacquiring run_mutex_ ahead of the main thread.
void Strand::MoveTo(env::Executor& to) {
  ++open_epoch_;
  const std::lock_guard run_lock(run_mutex_);
  std::unique_lock lock(mutex_);
  offloaded_ = &to != &main_thread_;
  current_executor_ = &to;
  ++epoch_;
  Schedule(std::move(lock));
}

// ---- tasks

void Strand::Post(Task task) {
  std::unique_lock lock(mutex_);
  posted_.push_back(std::move(task));
  if (!scheduled_) Schedule(std::move(lock));
}

void Strand::Schedule(std::unique_lock<std::mutex> lock) {
  scheduled_ = true;
  env::Executor& current = *current_executor_;
  Task run_batch = [self = shared_from_this(), epoch = epoch_] {
    self->RunInEpoch(epoch, [&self] { self->RunPosted(); });
  };
  lock.unlock();
  current.Post(std::move(run_batch));
}

template <class Work>
void Strand::RunInEpoch(std::uint64_t epoch, Work work) {
  if (epoch != open_epoch_) return;
  const std::lock_guard run_lock(run_mutex_);
  if (epoch != open_epoch_) return;
  current_offloaded = offloaded_ ? this : nullptr;
  work();
  current_offloaded = nullptr;
}

void Strand::RunPosted() {
  if (std::exchange(timers_epoch_, epoch_) != epoch_) RearmTimers();
  for (int round = 0;; ++round) {
    std::unique_lock lock(mutex_);
    scheduled_ = !posted_.empty();
    if (!scheduled_) return;
    if (round == kRoundsPerTurn) return Schedule(std::move(lock));
    batch_.swap(posted_);
    lock.unlock();
    for (Task& task : batch_) std::exchange(task, nullptr)();
    batch_.clear();
    if (batch_.capacity() > kStrandRetainedCapacity) batch_.shrink_to_fit();
  }
}

void Strand::QueueForStrand(Task task) {
  ++incoming_;
  Post([this, task = std::move(task)] {
    task();
    --incoming_;
  });
}

// The main thread is notified at the end of the worker's loop iteration, so it wakes once for all of that worker's
// strands.
void Strand::QueueForMain(Task task) {
  ++outgoing_;
  {
    const std::lock_guard lock(mutex_);
    main_queue_.push_back(std::move(task));
    if (main_queue_.size() > 1) return;
  }
  current_executor_->Post([self = shared_from_this()]() mutable {
    env::Executor& main_thread = self->main_thread_;
    main_thread.Post([self = std::move(self)] { self->DrainMainQueue(); });
  });
}

void Strand::DrainMainQueue() {
  std::unique_lock lock(mutex_);
  std::vector<Task> tasks = std::exchange(main_queue_, {});
  lock.unlock();
  for (Task& task : tasks) {
    task();
    --outgoing_;
  }
}

// ---- timers

env::TimerId Strand::After(std::uint64_t delay_ns, Task task) {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  const env::TimerId id = ++last_timer_;
  Timer& timer = timers_[id] = {now_ns + std::min(delay_ns, UINT64_MAX - now_ns), std::move(task)};
  ArmTimer(id, timer, delay_ns);
  return id;
}

void Strand::Cancel(env::TimerId timer) {
  const auto cancelled = timers_.extract(timer);
  if (cancelled && cancelled.mapped().epoch == epoch_) current_executor_->Cancel(cancelled.mapped().executor_timer);
}

void Strand::ArmTimer(env::TimerId id, Timer& timer, std::uint64_t delay_ns) {
  timer.epoch = epoch_;
  timer.executor_timer = current_executor_->After(delay_ns, [weak = weak_from_this(), epoch = epoch_, id] {
    if (const std::shared_ptr<Strand> self = weak.lock())
      self->RunInEpoch(epoch, [&self, id] { self->timers_.extract(id).mapped().task(); });
  });
}

void Strand::RearmTimers() {
  if (QUORATE_BUG(strand_leaves_its_timers)) return;
  const std::uint64_t now_ns = clock_.MonotonicNs();
  for (auto& [id, timer] : timers_) {
    if (timer.epoch != epoch_) ArmTimer(id, timer, timer.due_ns - std::min(timer.due_ns, now_ns));
  }
}

}  // namespace quorate::worker
