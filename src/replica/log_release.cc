#include "replica/log_release.h"

#include <algorithm>
#include <iterator>

#include "base/bug.h"

namespace quorate::replica {

LogRelease::LogRelease(LogReleaseOptions options) : options_(options) {}

void LogRelease::Note(LogIndex index, std::uint64_t bytes) {
  total_ += bytes;
  const std::uint64_t last = marks_.empty() ? released_ : marks_.back().upto;
  if (total_ - last >= options_.step_bytes / 8) marks_.push_back({index, total_});
}

void LogRelease::Restart(LogIndex start) {
  marks_.clear();
  start_ = start;
  released_ = covered_ = total_;
}

bool LogRelease::Worth(LogIndex flushed) const {
  return IsStep(covered_, AtOrBelow(flushed).upto) ||
         IsStep(released_, AtOrBelow(std::min(flushed, Keeping(options_.keep_always_bytes))).upto);
}

std::optional<LogRelease::Point> LogRelease::Decide(LogIndex flushed, std::optional<LogIndex> slowest,
                                                    std::optional<SnapshotsUnderWay> sending) {
  const Mark start = AtOrBelow(Unneeded(std::min(flushed, Keeping(options_.keep_always_bytes)), slowest, sending));
  if (!IsStep(covered_, AtOrBelow(flushed).upto) && !IsStep(released_, start.upto)) return std::nullopt;
  return Release(flushed, start);
}

LogRelease::Point LogRelease::DecideAll(LogIndex flushed, std::optional<LogIndex> slowest,
                                        std::optional<SnapshotsUnderWay> sending) {
  const LogIndex gone = std::max(start_, Unneeded(flushed, slowest, sending));
  return Release(flushed, {gone, AtOrBelow(gone).upto});
}

LogIndex LogRelease::Unneeded(LogIndex upto, std::optional<LogIndex> slowest,
                              std::optional<SnapshotsUnderWay> sending) const {
  if (slowest) upto = std::min(upto, std::max(*slowest, Keeping(options_.keep_bytes)));
  if (sending && !QUORATE_BUG(replica_log_released_behind_snapshot)) {
    upto = std::min(upto, std::max(sending->last, Keeping(options_.keep_bytes + sending->bytes)));
  }
  return upto;
}

LogRelease::Point LogRelease::Release(LogIndex flushed, Mark start) {
  covered_ = std::max(covered_, AtOrBelow(flushed).upto);
  start_ = start.index;
  released_ = start.upto;
  while (!marks_.empty() && marks_.front().index <= start_) marks_.pop_front();
  return Point{flushed, start_.Next()};
}

LogIndex LogRelease::Keeping(std::uint64_t kept) const {
  if (total_ - released_ < kept) return start_;
  const auto above = std::upper_bound(marks_.begin(), marks_.end(), total_ - kept,
                                      [](std::uint64_t bytes, const Mark& mark) { return bytes < mark.upto; });
  return above == marks_.begin() ? start_ : std::prev(above)->index;
}

LogRelease::Mark LogRelease::AtOrBelow(LogIndex index) const {
  const auto above = std::upper_bound(marks_.begin(), marks_.end(), index,
                                      [](LogIndex i, const Mark& mark) { return i < mark.index; });
  return above == marks_.begin() ? Mark{start_, released_} : *std::prev(above);
}

}  // namespace quorate::replica
