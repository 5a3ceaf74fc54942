#include "store/range_planner.h"

#include <algorithm>
#include <compare>
#include <limits>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "base/limits/sliced_task.h"

namespace quorate::store {
namespace {

constexpr std::uint64_t kResponseOverheadBytes = 80;              // Per key in a response, on top of its key and value.
constexpr std::uint64_t kResultKeyBytes = sizeof(KeyValue) + 64;  // With the allocations of its key or its record.
constexpr std::uint64_t kLoadedRecordBytes = 128;        // What a record takes in a ReadSet, besides its own bytes.
constexpr std::uint64_t kRecordBytesPerVisit = 1 << 10;  // Loading a large record counts as several visits.
constexpr std::uint64_t kPendingBytesMax = 3 << 20;      // Any node has this much working memory.
constexpr std::size_t kCountedKeysPerStepKey = 16;
constexpr std::size_t kManyChosenKeys = 32'768;  // A larger vector would take too long to grow.
constexpr std::int64_t kReadAheadKeysMax = 1 << 20;

RecordPart PartToChoose(const RangeOptions& options) {
  RecordPart part = RecordPart::kMetadata;
  if (options.sort_by == SortBy::kKey || options.sort_by == SortBy::kMod) part = RecordPart::kModRevision;
  if (options.sort_by == SortBy::kValue) part = RecordPart::kValue;
  return options.filter == nullptr ? part : std::max(part, options.filter->reads);
}

}  // namespace

RangePlanner::RangePlanner(const KeyspaceState& keyspace, std::string_view key, std::string_view end,
                           const RangeOptions& options, ReadSet* reads)
    : keyspace_(keyspace),
      key_(key),
      end_(end),
      options_(options),
      reads_(reads),
      part_to_choose_(PartToChoose(options)),
      part_to_return_(options.keys_only || options.sizes_only ? RecordPart::kMetadata : RecordPart::kValue),
      scans_backwards_(options.sort_by == SortBy::kKey && options.descending && !end.empty() &&
                       options.scan_limit == 0),
      chosen_max_(options.limit > 0 ? static_cast<std::size_t>(options.limit) + 1
                                    : std::numeric_limits<std::size_t>::max()),
      is_in_order_(options.sort_by == SortBy::kKey) {
  if (EndStep(0)) keys_in_index_ = keyspace.index.size();
}

RangeResult RangePlanner::ReadOneKey(const KeyspaceState& keyspace, std::string_view key, const RangeOptions& options,
                                     ReadSet* reads) {
  const KeyHistory* history = keyspace.index.Find(key);
  if (history == nullptr) return {};
  const Point* point = options.revision == 0 ? &history->newest() : history->At(options.revision);
  if (point == nullptr || point->tombstone != 0) return {};

  RangeResult result{.kvs = {}, .count = 1};
  if (ReadBudget* const budget = options.budget) {
    const bool fits = budget->TryConsume(point->record_size + kResponseOverheadBytes);
    if (!fits || !budget->TryVisit(point->record_size / kRecordBytesPerVisit)) return result;
  }
  if (const std::optional<Bytes> record = keyspace.timeline.FindRecord(*history, *point, reads)) {
    result.kvs.push_back(MustDecodePut(*record));
  }
  return result;
}

RangeResult RangePlanner::Read() {
  RangeResult result;
  if (!options_.count_only) ChooseKeys();
  result.count = is_scan_complete_ ? scanned_keys_ : Count();
  if (has_ended_early_ || lacks_records_ || is_over_budget()) return result;

  if (!is_in_order_) {
    std::ranges::sort(chosen_, [this](const Candidate& a, const Candidate& b) { return Precedes(a, b); });
  }
  result.more = chosen_.size() == chosen_max_;
  if (result.more) chosen_.pop_back();

  if (ChargeForChosen() && Fetch(chosen_, part_to_return_)) result.kvs = MakeKeyValues();
  return result;
}

std::string RangePlanner::ReadAhead(std::uint64_t bytes_max) {
  CHECK(is_long_read() && is_in_order_ && !scans_backwards_);

  const std::int64_t keys_max = options_.limit > 0 ? std::min(options_.limit, kReadAheadKeysMax) : kReadAheadKeysMax;
  std::uint64_t bytes = 0;
  std::string batch_end;
  while (batch_end.empty() && !is_scan_complete_ && EndStep(keyspace_.timeline.rows.range_step * kCopyWork)) {
    ScanStep();
    for (Candidate& candidate : step_) {
      if (bytes >= bytes_max || candidate.position >= keys_max) {
        batch_end = candidate.history->key();
        break;
      }
      if (FindInMemory(&candidate, part_to_return_)) continue;
      bytes += kLoadedRecordBytes + (part_to_return_ == RecordPart::kValue ? candidate.point.record_size : 0);
    }
  }

  if (!has_ended_early_ && !reads_->missing.empty() && reads_->long_read->MayContinue(bytes)) {
    reads_->long_read->LoadMissing();
  }
  return batch_end;
}

// ---- Choosing the keys

void RangePlanner::ChooseKeys() {
  while (!has_ended_early_ && !is_scan_complete_ && !is_over_budget() && !HasEnoughKeys()) {
    ScanStep();
    if (has_ended_early_ || is_over_budget()) return;

    // Consider may suspend the task, so the histories are read first.
    for (Candidate& candidate : step_) {
      if (FindInMemory(&candidate, part_to_choose_)) continue;
      pending_bytes_ += kLoadedRecordBytes + (part_to_choose_ == RecordPart::kValue ? candidate.point.record_size : 0);
      pending_.push_back(std::exchange(candidate, {}));
      is_in_order_ = false;
    }
    for (Candidate& candidate : step_) {
      if (candidate.history != nullptr) Consider(std::move(candidate));
    }

    if (EndStep(step_.size() * kVisitWork) && pending_bytes_ >= kPendingBytesMax) DecidePending();
  }
  DecidePending();
}

// Replaces step_ by the live keys among the next entries of the index.
void RangePlanner::ScanStep() {
  step_.clear();
  const std::string resume_at = std::exchange(resume_at_, {});
  const std::size_t entries_max = keyspace_.timeline.rows.range_step;
  std::size_t entries = 0;
  bool wants_more = true;
  const auto visit = [&](const KeyHistory& history) {
    if (entries == entries_max || !wants_more) {
      resume_at_ = history.key();
      if (scans_backwards_) resume_at_.push_back('\0');  // The end of a range is exclusive.
      return false;
    }

    ++entries;
    const Point* point = options_.revision == 0 ? &history.newest() : history.At(options_.revision);
    if (point != nullptr && point->tombstone == 0) wants_more = AddCandidate(history, *point);
    return true;
  };

  if (scans_backwards_) {
    keyspace_.index.ForEachDescending(key_, resume_at.empty() ? end_ : resume_at, visit);
  } else {
    keyspace_.index.ForEach(resume_at.empty() ? key_ : resume_at, end_, visit);
  }
  is_scan_complete_ = resume_at_.empty();
  if (options_.budget != nullptr && !options_.budget->TryVisit(entries)) has_ended_early_ = true;
  deleted_entries_ += entries - step_.size();
}

// Returns whether the step should go on.
bool RangePlanner::AddCandidate(const KeyHistory& history, const Point& point) {
  step_.push_back({&history, point, static_cast<std::uint32_t>(scanned_keys_)});
  ++scanned_keys_;

  ReadBudget* const budget = options_.budget;
  if (budget != nullptr && budget->counts_scanned_keys) {
    const bool counts_value = !options_.keys_only || options_.sort_by == SortBy::kValue;
    budget->TryConsume((counts_value ? point.record_size : history.key().size()) + kResponseOverheadBytes);
  }
  if (budget != nullptr && part_to_choose_ == RecordPart::kValue) {
    budget->TryVisit(point.record_size / kRecordBytesPerVisit);
  }
  return !HasEnoughKeys();
}

bool RangePlanner::HasEnoughKeys() const {
  if (options_.scan_limit != 0 && scanned_keys_ == options_.scan_limit) return true;
  if (options_.sort_by != SortBy::kKey) return false;

  const bool is_plain = options_.filter == nullptr && !options_.descending;
  if (!is_plain && options_.budget != nullptr && options_.budget->counts_scanned_keys) return false;
  return (options_.filter == nullptr ? static_cast<std::size_t>(scanned_keys_) : chosen_.size()) >= chosen_max_;
}

void RangePlanner::DecidePending() {
  if (pending_.empty() || has_ended_early_) return;

  if (!is_long_read()) {
    lacks_records_ = true;
  } else if (reads_->long_read->LoadMissing() && Fetch(pending_, part_to_choose_)) {
    reads_->loaded.clear();
    reads_->metadata.clear();
    for (Candidate& candidate : pending_) Consider(std::move(candidate));
  } else {
    has_ended_early_ = true;
  }
  pending_.clear();
  pending_bytes_ = 0;
  if (!has_ended_early_) EndStep(0);
}

// It must not use the candidate's history, because it may suspend the task.
void RangePlanner::Consider(Candidate&& candidate) {
  if (options_.filter != nullptr) {
    const NewestMeta& meta = candidate.meta;
    const KeyValue kv = candidate.record.empty()
                            ? KeyValue{{}, {}, meta.create, candidate.point.revision, meta.version, meta.lease}
                            : MustDecodePut(candidate.record);
    if (!options_.filter->accepts(kv)) return;
  }

  if (options_.sort_by == SortBy::kValue) candidate.value = MustDecodePut(candidate.record).value.view();

  if (chosen_.size() < chosen_max_) {
    if (chosen_.size() == kManyChosenKeys) chosen_.reserve(std::min(chosen_max_, keys_in_index_));
    chosen_record_bytes_ += candidate.record.size();
    chosen_.push_back(std::move(candidate));
    return;
  }
  if (is_in_order_) return;

  const auto precedes = [this](const Candidate& a, const Candidate& b) { return Precedes(a, b); };
  if (!std::exchange(is_heap_, true)) std::ranges::make_heap(chosen_, precedes);
  if (!Precedes(candidate, chosen_.front())) return;

  std::ranges::pop_heap(chosen_, precedes);
  chosen_record_bytes_ += candidate.record.size() - chosen_.back().record.size();
  chosen_.back() = std::move(candidate);
  std::ranges::push_heap(chosen_, precedes);
}

bool RangePlanner::Precedes(const Candidate& a, const Candidate& b) const {
  SlicedTask::CountWork(options_.sort_by == SortBy::kValue ? kCopyWork : 1);

  std::strong_ordering order = std::strong_ordering::equal;
  switch (options_.sort_by) {
    case SortBy::kKey:
      break;  // The scan has the right direction.
    case SortBy::kVersion:
      order = a.meta.version <=> b.meta.version;
      break;
    case SortBy::kCreate:
      order = a.meta.create <=> b.meta.create;
      break;
    case SortBy::kMod:
      order = a.point.key().revision <=> b.point.key().revision;
      break;
    case SortBy::kValue:
      order = a.value <=> b.value;
      break;
  }
  if (order == 0) return a.position < b.position;
  return options_.descending ? order > 0 : order < 0;
}

std::int64_t RangePlanner::Count() {
  const RangeCounter& counter = keyspace_.range_counter;
  const std::size_t step_keys = keyspace_.timeline.rows.range_step * kCountedKeysPerStepKey;
  std::int64_t count = 0;
  std::string first(key_);
  while (!has_ended_early_) {
    std::string step_end = end_.empty() ? "" : counter.FindChunkEnd(first, end_, options_.revision, step_keys);
    count += counter.Count(first, step_end.empty() ? end_ : step_end, options_.revision);
    if (step_end.empty()) break;

    first = std::move(step_end);
    if (options_.budget != nullptr && !options_.budget->TryVisit(step_keys)) has_ended_early_ = true;
    EndStep(step_keys * kVisitWork);
  }
  return count;
}

// ---- Loading the chosen keys

// If the part is not in memory, this adds the record to the missing ones.
bool RangePlanner::FindInMemory(Candidate* candidate, RecordPart part) {
  if (part == RecordPart::kModRevision || !candidate->record.empty()) return true;

  TimelineState& timeline = keyspace_.timeline;
  if (part == RecordPart::kValue) {
    candidate->record = timeline.FindRecord(*candidate->history, candidate->point, reads_).value_or(Bytes());
    return !candidate->record.empty();
  }
  if (candidate->meta.version == 0) {
    candidate->meta = timeline.FindMetadata(*candidate->history, candidate->point, reads_).value_or(NewestMeta());
  }
  return candidate->meta.version != 0;
}

// Returns whether all candidates have the part.
bool RangePlanner::Fetch(std::span<Candidate> candidates, RecordPart part) {
  if (!EndStep(0)) return false;

  for (bool is_complete = false; !is_complete;) {
    is_complete = true;
    for (const std::span<Candidate> step : candidates | std::views::chunk(keyspace_.timeline.rows.range_step)) {
      for (Candidate& candidate : step) is_complete = FindInMemory(&candidate, part) && is_complete;
      if (!EndStep(step.size() * kCopyWork)) return false;
    }
    if (!is_complete && !(is_long_read() && reads_->long_read->LoadMissing())) return false;
  }
  return true;
}

// Charges the budget for the result, before any value is loaded for it.
bool RangePlanner::ChargeForChosen() {
  ReadBudget* const budget = options_.budget;
  if (!EndStep(0)) return false;
  if (budget == nullptr || budget->counts_scanned_keys) return true;

  for (const std::span<Candidate> step : chosen_ | std::views::chunk(keyspace_.timeline.rows.range_step)) {
    for (const Candidate& candidate : step) {
      const std::uint64_t bytes =
          part_to_return_ == RecordPart::kValue ? candidate.point.record_size : candidate.history->key().size();
      budget->TryConsume(bytes + kResponseOverheadBytes);
      budget->TryVisit(bytes / kRecordBytesPerVisit);
      budget->memory_bytes += kResultKeyBytes + 2 * bytes;
    }
    if (budget->exceeded || !EndStep(step.size() * kVisitWork)) return false;
  }
  return !budget->is_long;
}

std::vector<KeyValue> RangePlanner::MakeKeyValues() {
  std::vector<KeyValue> kvs;
  kvs.reserve(chosen_.size());
  for (const std::span<Candidate> step : chosen_ | std::views::chunk(keyspace_.timeline.rows.range_step)) {
    for (Candidate& candidate : step) {
      const Bytes record = std::move(candidate.record);
      if (part_to_return_ == RecordPart::kValue) {
        kvs.push_back(MustDecodePut(record));
        continue;
      }

      const std::string_view key = candidate.history->key();
      const NewestMeta meta = record.empty() ? candidate.meta : MetadataOf(record);
      const Revision revision = candidate.point.revision;
      KeyValue& kv = kvs.emplace_back(Bytes::Copy(key), Bytes(), meta.create, revision, meta.version, meta.lease);
      if (options_.keys_only) continue;

      const std::size_t header_bytes = PutHeaderSize(key, meta.create, revision, meta.version, meta.lease);
      kv.unread_value_bytes = static_cast<std::uint32_t>(candidate.point.record_size - header_bytes);
    }
    if (!EndStep(step.size() * kCopyWork)) return {};
  }
  return kvs;
}

bool RangePlanner::EndStep(std::uint64_t work) {
  SlicedTask::CountWork(work + std::exchange(deleted_entries_, 0) * kVisitWork);
  if (has_ended_early_ || !is_long_read()) return !has_ended_early_;

  const std::uint64_t result_bytes = options_.budget == nullptr ? 0 : options_.budget->memory_bytes;
  const std::uint64_t own_bytes = chosen_.size() * sizeof(Candidate) + chosen_record_bytes_ + pending_bytes_;
  has_ended_early_ = !reads_->long_read->MayContinue(result_bytes + own_bytes);
  return !has_ended_early_;
}

}  // namespace quorate::store
