#include "replica/apply_queue.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/probe.h"

namespace quorate::replica {
namespace {

std::uint64_t SizeOf(const consensus::Entry& entry) {
  return entry.payload.size() + ApplyQueue::kEntryOverheadBytes;
}

}  // namespace

ApplyQueue::ApplyQueue(StateMachine& machine, const env::Clock& clock, LogIndex decided, std::function<void()> wake)
    : machine_(machine),
      clock_(clock),
      wake_(std::move(wake)),
      decided_(decided),
      alive_(std::make_shared<const bool>(true)) {
  StopWaiting();
}

void ApplyQueue::Push(std::vector<consensus::Entry> entries) {
  for (consensus::Entry& entry : entries) {
    CHECK(entry.index == decided_.Next()) << "entry " << entry.index.value << " decided after " << decided_.value;
    decided_ = entry.index;
    if (!blocked_ && entry.index <= machine_.applied()) continue;
    bytes_ += SizeOf(entry);
    queue_.push_back(std::move(entry));
  }
}

bool ApplyQueue::Run(const Executed& executed) {
  if (queue_.empty() || (paused_ && !first_task_)) return false;
  const LogIndex before = machine_.applied();
  std::uint64_t now_ns = clock_.MonotonicNs();
  const std::uint64_t slice_end_ns = now_ns + kSliceNs;
  std::size_t count = 0;
  while (!queue_.empty()) {
    if (blocked_ && !QUORATE_BUG(replica_applies_while_installing)) break;
    if (count == kSliceEntries || now_ns >= slice_end_ns) {
      wake_();
      break;
    }
    if (queue_.front().index > expected_ && queue_.size() > 1) AnnounceNext();
    const std::uint64_t started_ns = first_started_ns_.value_or(now_ns);
    first_started_ns_ = started_ns;
    const bool was_suspended = first_task_.has_value();
    if (!AdvanceFirst()) {
      if (first_task_) first_work_ns_ += clock_.MonotonicNs() - now_ns;
      break;
    }
    ++count;

    const consensus::Entry entry = std::move(queue_.front());
    bytes_ -= SizeOf(entry);
    queue_.pop_front();
    const std::uint64_t earlier_work_ns = std::exchange(first_work_ns_, 0);
    if (first_outcome_ != nullptr) {
      first_outcome_->times = {.apply_ns = earlier_work_ns + clock_.MonotonicNs() - now_ns,
                               .disk_ns = now_ns - started_ns - earlier_work_ns};
    }
    executed(entry, std::move(first_outcome_));
    first_started_ns_.reset();
    now_ns = clock_.MonotonicNs();
    if (now_ns > started_ns + kSlowApplyNs) ++slow_applies_;

    // The reads that have waited for this entry get their turn before the next one.
    if (was_suspended) {
      if (!queue_.empty()) wake_();
      break;
    }
  }
  return machine_.applied() != before;
}

// What the machine fetched for more entries would be gone from the processor's cache before it is used.
void ApplyQueue::AnnounceNext() {
  constexpr std::size_t kAnnouncedMax = 64;
  std::array<const consensus::Entry*, kAnnouncedMax> next{};
  const std::size_t count = std::min(queue_.size(), next.size());
  for (std::size_t i = 0; i < count; ++i) next.at(i) = &queue_[i];
  expected_ = queue_[count - 1].index;
  machine_.Expect(std::span(next).first(count));
}

bool ApplyQueue::AdvanceFirst() {
  if (waiting_) return false;

  if (!first_task_) {
    if (const std::optional<std::uint64_t> slice_work = machine_.SliceWorkFor(queue_.front())) {
      first_task_.emplace(*slice_work, [this] { PrepareAndApplyFirst(); });
    }
  }

  if (!first_task_) {
    PrepareAndApplyFirst();
  } else if (first_task_->RunSlice()) {
    first_task_.reset();
  } else {
    wake_();
  }
  return !first_task_ && machine_.applied() == queue_.front().index;
}

void ApplyQueue::PrepareAndApplyFirst() {
  const consensus::Entry& entry = queue_.front();
  if (!Prepared(entry)) return;

  first_outcome_ = machine_.Apply(entry);
  CHECK(machine_.applied() == entry.index);
}

bool ApplyQueue::Prepared(const consensus::Entry& entry) {
  if (machine_.Prepare(entry, ready_)) return true;
  if (QUORATE_BUG(replica_skips_prepare_wait)) return true;
  QUORATE_PROBE(replica_apply_waits_for_cold_data);
  waiting_ = true;
  return false;
}

void ApplyQueue::StopWaiting() {
  first_started_ns_.reset();
  first_work_ns_ = 0;
  waiting_ = false;
  ready_ = [this, generation = ++generation_, alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired() || generation != generation_) return;
    waiting_ = false;
    wake_();
  };
}

void ApplyQueue::Block(LogIndex upto) {
  // The snapshot covers a long entry that is under way, so nobody learns its outcome.
  first_task_.reset();
  first_outcome_.reset();

  blocked_ = true;
  decided_ = std::max(decided_, upto);
  StopWaiting();  // the machine forgets what it had prepared when the installation begins
  while (!queue_.empty() && queue_.front().index <= upto) PopFront();
}

void ApplyQueue::Unblock() {
  blocked_ = false;
  while (!queue_.empty() && queue_.front().index <= machine_.applied()) PopFront();
  if (!queue_.empty()) wake_();
}

void ApplyQueue::PopFront() {
  bytes_ -= SizeOf(queue_.front());
  queue_.pop_front();
}

}  // namespace quorate::replica
