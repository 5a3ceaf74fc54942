#include "store/compactor.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "store/state_hash.h"

namespace quorate::store {
namespace {

constexpr std::uint64_t kRetryNs = 500'000'000;
constexpr std::size_t kChunkBytesMax = 4 << 20;  // Long keys must not use up the memory that a full node has left.
constexpr std::size_t kRowsPerWrittenRecord = 2;
constexpr std::uint64_t kExtraStepRowsMax = 8'192;  // One command may have written a million records.
constexpr std::size_t kPrefetchRows = KeyIndex::kFindBatchKeys;

}  // namespace

// What one step found to remove.
struct Compactor::Step {
  std::vector<DeadRecord> singles;
  std::vector<DeadRecord> run;  // the rows since the last one that is kept
  std::vector<std::pair<RecordKey, RecordKey>> runs;
  std::vector<Point> pruned;  // Of the present key. It is here so that its memory is used again.
  std::uint64_t records = 0;
  std::uint64_t hash = 0;

  void EndRun(const RowLimits& rows) {
    if (run.size() >= rows.compaction_run) {
      runs.emplace_back(run.front().key, run.back().key);
    } else {
      singles.insert(singles.end(), run.begin(), run.end());
    }
    run.clear();
  }
};

Revision Compactor::behind() const {
  return parts_.compact_revision - timeline_.buffer.local().compacted[parts_.model];
}

bool Compactor::IsRemoving(Revision at) const {
  const Revision removable = parts_.pins.OldestNeeded(parts_.compact_revision);
  return timeline_.buffer.local().compacted[parts_.model] < std::min(at, removable);
}

void Compactor::Retry(std::function<void()> what) {
  timeline_.buffer.engine().executor().After(kRetryNs, timeline_.lifetime.Guard(std::move(what)));
}

void Compactor::Wake() {
  if (running_ || behind() <= 0) return;
  running_ = true;
  BeginPass();
}

// Every record of the range is in the engine before the pass begins, so that only the engine is to be looked at.
void Compactor::BeginPass() {
  first_ = timeline_.buffer.local().compacted[parts_.model];
  at_ = parts_.pins.OldestNeeded(parts_.compact_revision);
  if (at_ <= first_) {
    parts_.pins.ChargeDelay(parts_.compact_revision, kRetryNs);
    Retry([this] { BeginPass(); });
    return;
  }
  next_ = first_;
  timeline_.buffer.Flush([this, alive = timeline_.lifetime.token()](const Status& status) {
    if (alive.expired()) return;
    if (!status.ok()) return Retry([this] { BeginPass(); });
    written_at_step_ = timeline_.records_written;
    owed_rows_ = 0;
    ReadChunk();
  });
}

// A chunk ends between two revisions, so that it can be checked before anything is removed. Otherwise a run that is
// removed as a range could cover live records that the scan has skipped.
Status Compactor::ReadRows(const EngineView& view, Model model, Revision first, std::size_t rows_max, Chunk* chunk) {
  std::size_t bytes = 0;
  Status decoded;
  const auto visit = [&](std::string_view table_key, std::string_view encoded) {
    const RecordKey key = DecodeRecordKey(table_key);
    const bool is_full = chunk->rows.size() >= rows_max || bytes >= kChunkBytesMax;
    if (is_full && key.revision != chunk->rows.back().record.key.revision) {
      chunk->last = key.revision - 1;
      return false;
    }

    const std::optional<RecordRow> stored = DecodeRow(encoded);
    if (!stored) {
      decoded = WhyUnread(key, encoded);
      return false;
    }

    Row& row = chunk->rows.emplace_back();
    row.record = {key, stored->apart, static_cast<std::uint32_t>(kRecordKeySize + stored->record_size)};
    row.is_own = stored->model == model;
    if (row.is_own) {
      row.hash = RecordHash(Table::kKv, table_key, encoded);
      row.user_key = stored->key;
    }
    bytes += sizeof row + row.user_key.size();
    return true;
  };

  const std::string end = EncodeRecordKey({chunk->last + 1, 0});
  RETURN_IF_ERROR(DeadRowFilter(ScanOf(view)).Scan(Table::kKv, EncodeRecordKey({first, 0}), end, visit));
  return decoded;
}

void Compactor::ReadChunk() {
  auto chunk = std::make_shared<Chunk>();
  chunk->last = at_;
  auto read = [chunk, model = parts_.model, first = next_, rows_max = timeline_.rows.compaction_chunk](
                  const EngineView& view) { return ReadRows(view, model, first, rows_max, chunk.get()); };
  timeline_.buffer.engine().Read(nullptr, std::move(read), timeline_.lifetime.Guard([this, chunk](Status status) {
    const auto own_rows = static_cast<std::uint64_t>(std::ranges::count_if(chunk->rows, &Row::is_own));
    if (status.ok()) status = parts_.CheckScanned(next_, chunk->last, own_rows);
    if (!status.ok()) return Retry([this] { ReadChunk(); });
    next_ = chunk->last + 1;
    RunStep(chunk, 0);
  }));
}

// A step examines more rows than were written since the last one, so that removal keeps pace with any load. That takes
// a fraction of the time that writing them took.
std::size_t Compactor::TakeStepRows() {
  const std::uint64_t written = timeline_.records_written - std::exchange(written_at_step_, timeline_.records_written);
  owed_rows_ += kRowsPerWrittenRecord * written;
  const std::uint64_t extra_rows = std::min(owed_rows_, kExtraStepRowsMax);
  owed_rows_ -= extra_rows;
  return timeline_.rows.compaction_step + extra_rows;
}

void Compactor::RunStep(std::shared_ptr<const Chunk> chunk, std::size_t from) {
  if (timeline_.buffer.in_long_entry()) {
    timeline_.buffer.AfterLongEntry(timeline_.lifetime.Guard([this, chunk, from] { RunStep(chunk, from); }));
    return;
  }

  const std::vector<Row>& rows = chunk->rows;
  const std::size_t to = std::min(rows.size(), from + TakeStepRows());
  Step step;
  for (std::size_t i = from; i < to; ++i) {
    if ((i - from) % kPrefetchRows == 0) Prefetch(std::span(rows).subspan(i, std::min(kPrefetchRows, to - i)));
    bool keep = !rows[i].is_own || Prune(rows[i], &step);
    if (QUORATE_BUG(mvcc_background_compaction_drops_live) && i + 1 == to && rows[i].is_own) keep = false;
    if (keep) {
      step.EndRun(timeline_.rows);
    } else {
      Take(rows[i], &step);
    }
  }
  step.EndRun(timeline_.rows);
  Remove(step);

  if (to < rows.size()) {
    auto next_step = [this, chunk = std::move(chunk), to] { RunStep(chunk, to); };
    timeline_.buffer.engine().executor().After(kPauseNs, timeline_.lifetime.Guard(std::move(next_step)));
  } else if (next_ <= at_) {
    ReadChunk();
  } else {
    EndPass();
  }
}

void Compactor::Prefetch(std::span<const Row> rows) const {
  std::array<std::string_view, kPrefetchRows> keys;
  std::ranges::transform(rows, keys.begin(), [](const Row& row) { return std::string_view(row.user_key); });
  parts_.index.FindAll(std::span(keys).first(rows.size()));
}

// Takes from the index what compaction does not keep of the row's key. Returns whether the row itself is kept.
bool Compactor::Prune(const Row& row, Step* step) {
  KeyHistory* const history = parts_.index.Find(row.user_key);
  if (history == nullptr) return false;

  step->pruned.clear();
  const bool is_empty = history->Compact(at_, &step->pruned);
  parts_.index.CountOlder(-static_cast<std::int64_t>(step->pruned.size()));
  for (const Point& point : step->pruned) {
    const std::uint64_t bytes = KeyspaceState::SizeOf(point);
    parts_.size_bytes -= bytes;
    timeline_.sweeper.RemoveLive(point.revision, bytes);
    if (point.revision >= first_) continue;  // The scan will reach it.

    step->singles.push_back({point.key(), point.apart != 0, static_cast<std::uint32_t>(bytes)});
    ++step->records;
    step->hash += RecordRowHash(point.key(), point.row_crc);
  }
  if (!is_empty) return history->Contains(row.record.key);

  timeline_.cache.Remove(history);
  parts_.index.CountOlder(1);
  parts_.range_counter.RemoveKey(history->key());
  parts_.index.Erase(history);
  return false;
}

void Compactor::Take(const Row& row, Step* step) {
  if (row.record.key.revision == at_) {  // Watches and the next pass may still scan this revision.
    parts_.counts.ForgetBefore(at_);
    parts_.counts.RemoveFromOldest();
  }
  step->run.push_back(row.record);
  ++step->records;
  step->hash += row.hash;
}

void Compactor::Remove(const Step& step) {
  if (step.records == 0) return;
  records_removed_ += step.records;
  if (!timeline_.allows_dead_rows()) {
    timeline_.buffer.Drop(step.singles, step.runs, step.records, step.hash);
    return;
  }

  for (const DeadRecord& record : step.singles) timeline_.sweeper.AddDead(record.key.revision, record.bytes);
  timeline_.buffer.ListAsDead(step.singles);
  timeline_.buffer.Drop({}, step.runs, step.records, step.hash);
}

void Compactor::EndPass() {
  parts_.counts.ForgetBefore(at_);
  timeline_.buffer.local().compacted[parts_.model] = at_;
  running_ = false;
  timeline_.sweeper.SweepDueStripes();
  Wake();
}

}  // namespace quorate::store
