#include "worker/strand.h"

#include <algorithm>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::edge {
namespace {

// What its tasks post runs at once, while the space is in the processor's cache; but the reactor has others too.
constexpr int kRoundsOfATurn = 4;
constexpr std::size_t kStrandRetainedCapacity = 64;  // the room that a burst took beyond this is given back

}  // namespace

// ---- moving

void Strand::Offload(env::Executor& reactor) {
  CHECK(movable_ && !offloaded_ && !pinned());
  for (const auto& [id, timer] : timers_) {
    if (timer.stay == stay_) main_thread_.Cancel(timer.there);
  }
  Move(reactor);
}

void Strand::Reclaim() {
  CHECK(!CallerIsAway());
  if (!offloaded_) return;
  Move(main_thread_);
  if (outgoing_ != 0) main_thread_.Post([self = shared_from_this()] { self->DrainMainQueue(); });  // its reactor may be held up
}

std::shared_ptr<const void> Strand::Pin() {
  Reclaim();
  was_pinned_ = true;
  if (keepers_ == nullptr) keepers_ = std::make_shared<bool>();
  return keepers_;
}

void Strand::ReturnToMain(Task task) {
  if (!offloaded_) return task();
  main_thread_.Post([self = shared_from_this(), task = std::move(task)] {
    self->Reclaim();
    task();
  });
}

// The stay is closed first, or a busy reactor would have the lock again before home gets it.
void Strand::Move(env::Executor& to) {
  ++open_stay_;
  const std::lock_guard running(running_);
  std::unique_lock lock(mutex_);
  offloaded_ = &to != &main_thread_;
  where_ = &to;
  ++stay_;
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
  env::Executor& where = *where_;
  Task turn = [self = shared_from_this(), stay = stay_] { self->Enter(stay, [&self] { self->RunPosted(); }); };
  lock.unlock();
  where.Post(std::move(turn));
}

template <class Work>
void Strand::Enter(std::uint64_t stay, Work work) {
  if (stay != open_stay_) return;
  const std::lock_guard running(running_);
  if (stay != open_stay_) return;
  running_away = offloaded_ ? this : nullptr;
  work();
  running_away = nullptr;
}

void Strand::RunPosted() {
  if (std::exchange(timers_stay_, stay_) != stay_) SetTimersAnew();
  for (int round = 0;; ++round) {
    std::unique_lock lock(mutex_);
    scheduled_ = !posted_.empty();
    if (!scheduled_) return;
    if (round == kRoundsOfATurn) return Schedule(std::move(lock));
    turn_.swap(posted_);
    lock.unlock();
    for (Task& task : turn_) std::exchange(task, nullptr)();
    turn_.clear();
    if (turn_.capacity() > kStrandRetainedCapacity) turn_.shrink_to_fit();
  }
}

void Strand::SendIn(Task task) {
  ++incoming_;
  Post([this, task = std::move(task)] {
    task();
    --incoming_;
  });
}

// Home is told at the end of the reactor's turn, so it wakes once for all its strands.
void Strand::SendOut(Task task) {
  ++outgoing_;
  {
    const std::lock_guard lock(mutex_);
    main_queue_.push_back(std::move(task));
    if (main_queue_.size() > 1) return;
  }
  where_->Post([self = shared_from_this()]() mutable {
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
  Set(id, timer, delay_ns);
  return id;
}

void Strand::Cancel(env::TimerId timer) {
  const auto cancelled = timers_.extract(timer);
  if (cancelled && cancelled.mapped().stay == stay_) where_->Cancel(cancelled.mapped().there);
}

void Strand::Set(env::TimerId id, Timer& timer, std::uint64_t delay_ns) {
  timer.stay = stay_;
  timer.there = where_->After(delay_ns, [weak = weak_from_this(), stay = stay_, id] {
    if (const std::shared_ptr<Strand> self = weak.lock())
      self->Enter(stay, [&self, id] { self->timers_.extract(id).mapped().task(); });
  });
}

void Strand::SetTimersAnew() {
  if (QUORATE_BUG(strand_leaves_its_timers)) return;
  const std::uint64_t now_ns = clock_.MonotonicNs();
  for (auto& [id, timer] : timers_) {
    if (timer.stay != stay_) Set(id, timer, timer.due_ns - std::min(timer.due_ns, now_ns));
  }
}

}  // namespace quorate::edge
