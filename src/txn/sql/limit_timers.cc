#include "txn/sql/limit_timers.h"

#include <algorithm>

namespace quorate::txn {
namespace {

// Callers poll an unfinished transaction every few seconds. If a timer is unused for this long, its transaction has
// ended.
constexpr std::uint64_t kUnusedTimerMs = 600'000;

}  // namespace

std::uint64_t LimitTimers::RemainingMs(const Entry& entry, std::uint64_t now_ms) {
  Timer& timer = timers_.try_emplace({entry.id, entry.create_revision}, Timer{now_ms}).first->second;
  timer.last_used_ms = now_ms;
  const std::uint64_t elapsed_ms = now_ms - timer.start_ms;
  DropUnused(now_ms);
  const std::uint64_t limit_ms = entry.deadline_ms - std::min(entry.deadline_ms, entry.begin_ms);
  return limit_ms - std::min(limit_ms, elapsed_ms);
}

void LimitTimers::DropUnused(std::uint64_t now_ms) {
  if (now_ms < next_sweep_ms_) return;
  next_sweep_ms_ = now_ms + kUnusedTimerMs;
  std::erase_if(timers_, [now_ms](const auto& timer) { return timer.second.last_used_ms + kUnusedTimerMs < now_ms; });
}

}  // namespace quorate::txn
