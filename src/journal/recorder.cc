#include "journal/recorder.h"

#include <utility>

#include "base/time_units.h"

namespace quorate::journal {

void Recorder::OnStateLoaded(LogIndex applied, Revision revision) {
  const std::lock_guard lock(mutex_);
  if (position_.index != position_.previous) QueuePosition();
  position_.previous = position_.index = applied;
  position_.revision = revision;
  position_.time_ms = NsToMs(clock_.WallNs());
  position_.until_ms = 0;
  marked_second_ = -1;
  QueuePosition();
}

void Recorder::OnApplied(LogIndex index, std::int64_t wall_ns, Revision revision, const coord::ChangeList& changes) {
  constexpr std::int64_t kPauseMs = 20;
  const std::lock_guard lock(mutex_);
  const std::int64_t time_ms = NsToMs(wall_ns);
  const bool is_recorded = !changes.changes().empty();
  if (wall_ns != 0) position_.until_ms = time_ms;
  if (revision != position_.revision) {
    // The line before the first write of a second gives the exact revision at the start of that second. People also
    // ask for the moment before a deletion, so a pause before one gets a line too.
    const std::int64_t second = time_ms / 1000;
    const bool ends_pause =
        is_recorded && position_.revision != queued_revision_ && time_ms - position_.time_ms >= kPauseMs;
    if (second != marked_second_ || ends_pause) QueuePosition();
    marked_second_ = second;
    position_.revision = revision;
    position_.time_ms = time_ms;
  }
  position_.index = index;
  if (!is_recorded) return;
  change_.time_ms = time_ms;
  change_.previous = position_.previous;
  change_.index = index;
  Queue(change_, changes.changes());
}

void Recorder::QueuePosition() {
  Queue(position_, {});
}

void Recorder::Queue(const Line& line, std::span<const coord::AppliedChange> changes) {
  if (budget_->free_bytes > 0) {
    queue_.push_back({line.type, line.previous, line.index, line.last_ms(), FormatLine(line, changes)});
    budget_->free_bytes -= std::ssize(queue_.back().text);
  } else {
    ++budget_->dropped_lines;
  }
  position_.previous = position_.index;
  queued_revision_ = position_.revision;
  unwritten_since_ns_ = 0;
}

Recorder::Batch Recorder::Take(std::uint64_t now_ns, bool is_final) {
  const std::lock_guard lock(mutex_);
  if (position_.index != position_.previous) {
    if (unwritten_since_ns_ == 0) unwritten_since_ns_ = now_ns;
    // Renewals move only the index, and should not fill the journal.
    const std::uint64_t delay_ns = position_.revision != queued_revision_ ? kSecond : kMinute;
    if (is_final || now_ns - unwritten_since_ns_ >= delay_ns) QueuePosition();
  }
  return {std::exchange(queue_, {}), position_};
}

}  // namespace quorate::journal
