#include "host/auto_compaction.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kRevisionModeIntervalNs = 5 * kMinute;
constexpr std::uint64_t kSamplesOfARetention = 100;  // so a revision goes at most a hundredth of its time late

std::uint64_t Interval(const CompactionPolicy& policy) {
  if (policy.mode == CompactionPolicy::Mode::kRevision) return kRevisionModeIntervalNs;
  return std::min(policy.retention, kHour);
}

}  // namespace

AutoCompaction::AutoCompaction(CompactionPolicy policy, std::function<void(Revision)> compact)
    : policy_(policy), interval_ns_(Interval(policy)), compact_(std::move(compact)) {}

void AutoCompaction::Tick(std::uint64_t now_ns, Revision revision, Revision compacted, bool leads) {
  if (policy_.mode == CompactionPolicy::Mode::kOff) return;
  if (due_ns_ == 0) due_ns_ = now_ns + interval_ns_;
  const Revision expendable = Expendable(now_ns, revision);
  if (!leads || now_ns < due_ns_ || expendable <= compacted) return;
  due_ns_ = now_ns + interval_ns_;
  compact_(expendable);
}

Revision AutoCompaction::Expendable(std::uint64_t now_ns, Revision revision) {
  if (policy_.mode == CompactionPolicy::Mode::kRevision) {
    return revision - static_cast<Revision>(std::min<std::uint64_t>(policy_.retention, revision));
  }
  if (samples_.empty() || now_ns - samples_.back().at_ns >= policy_.retention / kSamplesOfARetention) {
    samples_.push_back({now_ns, revision});
  }
  while (samples_.size() > 1 && now_ns - samples_[1].at_ns >= policy_.retention) samples_.pop_front();
  return now_ns - samples_.front().at_ns >= policy_.retention ? samples_.front().revision : 0;
}

}  // namespace quorate::host
