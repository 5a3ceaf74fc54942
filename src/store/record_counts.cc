#include "store/record_counts.h"

#include <algorithm>
#include <limits>

namespace quorate::store {

void RecordCounts::BeginRevision(Revision revision) {
  Run* const previous = runs_.empty() ? nullptr : &runs_.back();
  if (previous != nullptr && previous->last() + 1 == newest_.first && previous->records_each == newest_.records_each &&
      previous->revisions < std::numeric_limits<std::uint32_t>::max()) {
    ++previous->revisions;
  } else if (newest_.records_each != 0) {
    runs_.push_back(newest_);
  }
  newest_ = {revision};
}

void RecordCounts::ForgetBefore(Revision revision) {
  if (revision <= oldest_) return;
  oldest_ = revision;
  removed_from_oldest_ = 0;
  runs_.erase(runs_.begin(), std::ranges::lower_bound(runs_, revision, {}, &Run::last));
  if (runs_.size() < runs_.capacity() / 4) runs_.shrink_to_fit();
}

std::uint64_t RecordCounts::Between(Revision from, Revision to) const {
  from = std::max(from, oldest_);
  if (from > to) return 0;
  const auto count = [from, to](const Run& run) -> std::uint64_t {
    const Revision overlap = std::min(to, run.last()) - std::max(from, run.first) + 1;
    return overlap > 0 ? static_cast<std::uint64_t>(overlap) * run.records_each : 0;
  };
  std::uint64_t records = count(newest_);
  for (auto run = std::ranges::lower_bound(runs_, from, {}, &Run::last); run != runs_.end() && run->first <= to;
       ++run) {
    records += count(*run);
  }
  return from == oldest_ ? records - removed_from_oldest_ : records;
}

Revision RecordCounts::LastWithin(Revision from, std::uint64_t records_max) const {
  auto run = std::ranges::lower_bound(runs_, from, {}, &Run::last);
  for (bool is_newest = false; !is_newest;) {
    is_newest = run == runs_.end();
    const Run& next = is_newest ? newest_ : *run++;
    const Revision first = std::max(from, next.first);
    if (next.records_each == 0 || first > next.last()) continue;

    const auto revisions = static_cast<std::uint64_t>(next.last() - first + 1);
    const std::uint64_t revisions_max = records_max / next.records_each;
    if (revisions > revisions_max) return first + static_cast<Revision>(revisions_max) - 1;
    records_max -= revisions * next.records_each;
  }
  return std::numeric_limits<Revision>::max();
}

}  // namespace quorate::store
