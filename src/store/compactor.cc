#include "store/compactor.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "store/state_hash.h"

namespace quorate::store {
namespace {

constexpr std::uint64_t kRetryNs = 500'000'000;

}  // namespace

// What one turn found to remove.
struct Compactor::Step {
  std::vector<SealedBatch::Dropped> dropped;
  std::vector<SealedBatch::Dropped> run;  // the rows since the last one that is kept
  std::vector<std::pair<RecordKey, RecordKey>> runs;
  std::vector<std::string> older;  // keys of rows from before the pass's range, that are yet to be read
  std::uint64_t records = 0;
  std::uint64_t hash = 0;

  void Count(std::string_view key, std::string_view row) {
    ++records;
    hash += RecordHash(Table::kKv, key, row);
  }
  void EndRun(const RowLimits& rows) {
    if (run.size() >= rows.compaction_run) {
      runs.emplace_back(run.front().key, run.back().key);
    } else {
      dropped.insert(dropped.end(), run.begin(), run.end());
    }
    run.clear();
  }
};

Revision Compactor::behind() const {
  return parts_.compact_revision - timeline_.buffer.local().compacted[parts_.model];
}

std::function<void()> Compactor::Guarded(std::function<void()> what) {
  return [alive = timeline_.lifetime.token(), what = std::move(what)] {
    if (!alive.expired()) what();
  };
}

void Compactor::Retry(std::function<void()> what) {
  timeline_.buffer.engine().executor().After(kRetryNs, Guarded(std::move(what)));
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
    ReadChunk();
  });
}

// A chunk ends between two revisions, so that it can be checked before anything is removed. Otherwise a run that is
// removed as a range could cover live records that the scan has skipped.
void Compactor::ReadChunk() {
  auto chunk = std::make_shared<Chunk>();
  chunk->last = at_;
  auto read = [chunk, most = timeline_.rows.compaction_chunk, begin = EncodeRecordKey({next_, 0}),
               end = EncodeRecordKey({at_ + 1, 0})](const EngineView& view) {
    constexpr std::size_t kChunkBytesMax = 4 << 20;  // Long keys must not use up the memory that a full node has left.
    std::size_t bytes = 0;
    return view.Scan(Table::kKv, begin, end, [&](std::string_view table_key, std::string_view row) {
      const RecordKey key = DecodeRecordKey(table_key);
      const bool is_full = chunk->rows.size() >= most || bytes >= kChunkBytesMax;
      if (is_full && key.revision != chunk->rows.back().key.revision) {
        chunk->last = key.revision - 1;
        return false;
      }
      chunk->rows.push_back({key, std::string(row)});
      bytes += row.size();
      return true;
    });
  };
  timeline_.buffer.engine().Read(
      nullptr, std::move(read), [this, chunk, alive = timeline_.lifetime.token()](Status status) {
        if (alive.expired()) return;
        const auto own = [this](const Row& row) { return ModelOf(row.row) == parts_.model; };
        if (status.ok()) status = parts_.CheckScanned(next_, chunk->last, std::ranges::count_if(chunk->rows, own));
        if (!status.ok()) return Retry([this] { ReadChunk(); });
        next_ = chunk->last + 1;
        Judge({chunk, &chunk->rows}, 0);
      });
}

void Compactor::Judge(std::shared_ptr<std::vector<Row>> rows, std::size_t from) {
  if (from >= rows->size()) {
    if (next_ <= at_) return ReadChunk();
    parts_.counts.ForgetBefore(at_);
    timeline_.buffer.local().compacted[parts_.model] = at_;
    running_ = false;
    return Wake();
  }
  auto step = std::make_shared<Step>();
  const std::size_t to = std::min(rows->size(), from + timeline_.rows.compaction_step);
  for (std::size_t i = from; i < to; ++i) {
    const Row& row = (*rows)[i];
    if (ModelOf(row.row) != parts_.model) {
      step->EndRun(timeline_.rows);
      continue;
    }
    const std::optional<RecordRow> decoded = DecodeRow(row.row);
    CHECK(decoded.has_value()) << "the record at revision " << row.key.revision << " is damaged";
    std::vector<Point> gone;
    KeyHistory* history = parts_.index.Find(decoded->key);
    if (history != nullptr) {
      const bool empty = history->Compact(at_, &gone);
      parts_.index.CountOlder(-static_cast<std::int64_t>(gone.size()));
      if (empty) {
        timeline_.cache.Remove(history);
        parts_.index.CountOlder(1);
        parts_.range_counter.RemoveKey(history->key());
        parts_.index.Erase(history);
        history = nullptr;
      }
    }
    for (const Point& point : gone) {
      parts_.size_bytes -= KeyspaceState::SizeOf(point);
      if (point.revision < first_) step->older.push_back(EncodeRecordKey(point.key()));
    }
    bool keep = history != nullptr && history->Contains(row.key);
    if (QUORATE_BUG(mvcc_background_compaction_drops_live) && i + 1 == to) keep = false;
    Take(row, keep, step.get());
  }
  step->EndRun(timeline_.rows);
  LoadOlder(step, [this, rows = std::move(rows), to] {
    timeline_.buffer.engine().executor().After(kPauseNs, Guarded([this, rows, to] { Judge(rows, to); }));
  });
}

void Compactor::Take(const Row& row, bool keep, Step* step) {
  if (keep) return step->EndRun(timeline_.rows);
  if (row.key.revision == at_) {  // Watches and the next pass may still scan this revision.
    parts_.counts.ForgetBefore(at_);
    parts_.counts.RemoveFromOldest();
  }
  step->Count(EncodeRecordKey(row.key), row.row);
  step->run.push_back({row.key, DecodeRow(row.row)->apart});
}

void Compactor::LoadOlder(std::shared_ptr<Step> step, std::function<void()> next) {
  const auto drop = [this, next](const Step& ready) {
    if (ready.records != 0) timeline_.buffer.Drop(ready.dropped, ready.runs, ready.records, ready.hash);
    records_removed_ += ready.records;
    next();
  };
  if (step->older.empty()) return drop(*step);
  auto read = [step](const EngineView& view) -> Status {
    const Result<std::vector<std::optional<Bytes>>> rows = view.MultiGet(Table::kKv, step->older);
    if (!rows.ok()) return rows.status();
    for (std::size_t i = 0; i < step->older.size(); ++i) {
      if (!(*rows)[i]) continue;
      const std::string_view row = (*rows)[i]->view();
      const std::optional<RecordRow> decoded = DecodeRow(row);
      if (!decoded) return Status::DataLoss("a record of " + std::to_string(row.size()) + " bytes is damaged");
      step->Count(step->older[i], row);
      step->dropped.push_back({DecodeRecordKey(step->older[i]), decoded->apart});
    }
    return {};
  };
  timeline_.buffer.engine().Read(nullptr, std::move(read),
                                 [this, step, next, drop, alive = timeline_.lifetime.token()](const Status& status) {
                                   if (alive.expired()) return;
                                   if (!status.ok()) return Retry([this, step, next] { LoadOlder(step, next); });
                                   drop(*step);
                                 });
}

}  // namespace quorate::store
