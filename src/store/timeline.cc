#include "store/timeline.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <span>
#include <string>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "store/dead_lists.h"
#include "store/model_keyspace.h"
#include "store/state_hash.h"
#include "store/timeline_state.h"

namespace quorate::store {
namespace {

constexpr std::size_t kProgressRecords = 8'192;
constexpr std::size_t kLoadPartRecordsMin = 8;
constexpr std::size_t kLoadPartsMax = 3;    // One fewer than the read pool has threads.
constexpr std::size_t kScanRecordsMin = 8;  // For fewer neighbours, look-ups are cheaper.
constexpr Revision kNeighbourRevisions = 4;
constexpr std::size_t kSupersededCapacityMax = 1 << 10;  // Capacity kept for the next transaction.

Status ReplacedBySnapshot() {
  return Status::Unavailable("the keyspace was replaced by a snapshot meanwhile");
}

// A row of kKv and its key.
struct StoredRow {
  RecordKey key;
  Bytes row;
};

// Stores the rows of `keys`, which lie close together, in `rows`. It gives up if many other rows lie between them, as
// those of a large transaction do.
Status ScanNeighbours(const EngineView& view, Table table, std::span<const RecordKey> keys,
                      std::span<std::optional<Bytes>> rows) {
  std::size_t next = 0;
  std::size_t visits_left = keys.size() * kNeighbourRevisions;
  const auto visit = [&](std::string_view table_key, std::string_view row) {
    const RecordKey key = DecodeRecordKey(table_key);
    while (next < keys.size() && keys[next] < key) ++next;
    if (next < keys.size() && keys[next] == key) rows[next++] = Bytes::Copy(row);
    return --visits_left > 0 && next < keys.size();
  };
  const EncodedRecordKey end({keys.back().revision, keys.back().sub + 1});
  return view.Scan(table, EncodedRecordKey(keys.front()).view(), end.view(), visit);
}

// Returns the row of each of `keys`, which ascend. Keys that were written one after the other are read by a scan.
Result<std::vector<std::optional<Bytes>>> ReadRows(const EngineView& view, Table table,
                                                   std::span<const RecordKey> keys) {
  std::vector<std::optional<Bytes>> rows(keys.size());
  for (std::size_t first = 0; first < keys.size();) {
    std::size_t end = first + 1;
    while (end < keys.size() && keys[end].revision - keys[end - 1].revision <= kNeighbourRevisions) ++end;
    if (end - first >= kScanRecordsMin) {
      RETURN_IF_ERROR(ScanNeighbours(view, table, keys.subspan(first, end - first), std::span(rows).subspan(first)));
    }
    first = end;
  }

  // This also asks again for each row that a scan has not found, because a scan can skip a damaged file.
  std::vector<std::string> table_keys;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!rows[i]) table_keys.push_back(EncodeRecordKey(keys[i]));
  }
  ASSIGN_OR_RETURN(std::vector<std::optional<Bytes>> looked_up, view.MultiGet(table, table_keys));
  auto next = looked_up.begin();
  for (std::optional<Bytes>& row : rows) {
    if (!row) row = std::move(*next++);
  }
  return rows;
}

// Reads the large values of `rows`, and returns the complete records in the same order.
Result<std::vector<BufferedRecord>> JoinValues(const EngineView& view, std::vector<StoredRow> rows) {
  std::vector<RecordKey> value_keys;
  for (const auto& [key, row] : rows) {
    const std::optional<RecordRow> decoded = DecodeRow(row.view());
    if (!decoded || decoded->apart) value_keys.push_back(key);  // JoinRecord reports a row that does not decode.
  }
  ASSIGN_OR_RETURN(std::vector<std::optional<Bytes>> values, ReadRows(view, Table::kValue, value_keys));

  std::vector<BufferedRecord> records;
  records.reserve(rows.size());
  std::size_t next_value = 0;
  for (auto& [key, row] : rows) {
    if (next_value < value_keys.size() && value_keys[next_value] == key) {
      ASSIGN_OR_RETURN(row, JoinRecord(row.view(), std::move(values[next_value++]).value_or(Bytes())));
    }
    records.push_back({key, std::move(row)});
  }
  return records;
}

// Skips the records that the engine does not hold.
Result<std::vector<BufferedRecord>> ReadRecords(const EngineView& view, const std::vector<RecordKey>& keys) {
  ASSIGN_OR_RETURN(std::vector<std::optional<Bytes>> rows, ReadRows(view, Table::kKv, keys));
  std::vector<StoredRow> stored;
  stored.reserve(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (std::optional<Bytes>& row = rows[i]) stored.push_back({keys[i], *std::move(row)});
  }
  return JoinValues(view, std::move(stored));
}

// Drops each event of the compact revision `at` that a later write to the same key in that revision replaced.
void DropSuperseded(Revision at, std::vector<Event>* events) {
  std::vector<Event> kept;
  for (std::size_t i = 0; i < events->size(); ++i) {
    Event& event = (*events)[i];
    const auto replaces = [&](const Event& later) {
      return later.kv.mod_revision == at && later.kv.key == event.kv.key;
    };
    const bool replaced = event.kv.mod_revision == at &&
                          std::any_of(events->begin() + static_cast<std::ptrdiff_t>(i) + 1, events->end(), replaces);
    if (!replaced) kept.push_back(std::move(event));
  }
  *events = std::move(kept);
}

// Compaction may have advanced during the scan, so only the revisions that it still keeps are checked.
Result<HistoryChunk> FinishHistory(const KeyspaceState& keyspace, HistoryChunk chunk) {
  const Revision from = std::max(chunk.from, keyspace.compact_revision);
  const auto kept = [from](const Event& event) { return event.kv.mod_revision >= from; };
  RETURN_IF_ERROR(keyspace.CheckScanned(from, chunk.covered, std::ranges::count_if(chunk.events, kept)));
  if (chunk.from == keyspace.compact_revision) DropSuperseded(chunk.from, &chunk.events);
  return chunk;
}

// The rows that a start has read and not yet indexed. They are all of one model.
struct UnindexedRows {
  struct Row {
    std::string key;
    Point point;
    NewestMeta meta;
  };

  Model model = Model::kEtcd;
  std::size_t count = 0;
  std::array<Row, KeyIndex::kFindBatchKeys> rows;
};

class TimelineImpl final : public Timeline {
 public:
  TimelineImpl(WriteBuffer& buffer, TimelineOptions options)
      : state_(buffer, options), progress_(std::move(options.progress)) {
    for (std::size_t model = 0; model < kModels; ++model) {
      keyspaces_[static_cast<Model>(model)] = std::make_unique<ModelKeyspace>(state_, static_cast<Model>(model));
    }
  }
  Status LoadAll();

  void Start() override {
    for (const auto& keyspace : keyspaces_) keyspace->Start();
    state_.sweeper.SweepDueStripes();
  }
  void AllowDeadRows(std::function<bool()> is_allowed) override { state_.allows_dead_rows = std::move(is_allowed); }
  Sweeper& sweeper() override { return state_.sweeper; }
  void Retire() override { state_.lifetime.End(); }
  Keyspace& keyspace(Model model) override { return *keyspaces_[model]; }
  Revision revision() const override { return state_.revision; }
  std::uint64_t loaded_hash() const override { return loaded_hash_; }

  void Load(std::shared_ptr<ReadSet> reads, std::function<void(Status)> done) override;
  void Pin(std::shared_ptr<const ReadSet> reads) override { state_.pinned = std::move(reads); }
  void Begin() override;
  bool has_writes() const override { return !state_.transaction.events.empty(); }
  std::vector<Event> Commit() override;
  Revision AllocateRevisionAtLeast(Revision min_revision) override;

  Revision History(Model model, Revision from, Revision to, std::size_t max_events,
                   const std::function<void(const Event&)>& visit) const override;
  bool HistoryInMemory(Revision from) const override { return from >= state_.buffer.oldest_revision(); }
  void LoadHistory(Model model, Revision from, Revision to, std::size_t max_events, std::size_t max_bytes,
                   std::function<void(Result<HistoryChunk>)> done) override;
  void set_cache_bytes(std::uint64_t bytes) override { state_.cache.set_capacity_bytes(bytes); }

 private:
  bool IsPartOfScan(const std::vector<RecordKey>& load);
  Status LoadRow(std::string_view table_key, std::string_view encoded, UnindexedRows* rows);
  Status IndexRows(UnindexedRows* rows);
  void OnLoaded(ReadSet* reads, const std::vector<BufferedRecord>& records, bool is_scan);

  mutable TimelineState state_;  // Reads update the cache.
  const std::function<void(std::uint64_t, std::uint64_t)> progress_;
  ByModel<std::unique_ptr<ModelKeyspace>> keyspaces_;
  std::vector<RecordKey> recent_large_loads_;  // The first record of each, oldest first.
  Revision allocated_revision_ = 0;
  std::uint64_t loaded_hash_ = 0;
};

Status TimelineImpl::LoadRow(std::string_view table_key, std::string_view encoded, UnindexedRows* rows) {
  const RecordKey key = DecodeRecordKey(table_key);
  const std::optional<RecordRow> row = DecodeRow(encoded);
  if (!row || row->revision != key.revision || key.revision <= 0) return WhyUnread(key, encoded);
  if (row->model != rows->model || rows->count == rows->rows.size()) RETURN_IF_ERROR(IndexRows(rows));

  rows->model = row->model;
  UnindexedRows::Row& added = rows->rows[rows->count++];
  const auto size = static_cast<std::uint32_t>(row->record_size);
  added.key = row->key;
  added.point = {key.revision, row->tombstone, key.sub, size, row->apart, Crc32c(encoded)};
  added.meta = {row->create, row->version, row->lease};

  state_.revision = key.revision;
  loaded_hash_ += RecordHash(Table::kKv, Crc32c(table_key), added.point.row_crc);
  return {};
}

Status TimelineImpl::IndexRows(UnindexedRows* rows) {
  KeyspaceState& keyspace = keyspaces_[rows->model]->state();
  const std::size_t count = std::exchange(rows->count, 0);
  std::array<std::string_view, KeyIndex::kFindBatchKeys> keys;
  for (std::size_t i = 0; i < count; ++i) keys[i] = rows->rows[i].key;
  const auto histories = keyspace.index.FindAll(std::span(keys).first(count));

  for (std::size_t i = 0; i < count; ++i) {
    const auto& [key, point, meta] = rows->rows[i];
    // An earlier one of these rows may have added the key.
    KeyHistory* const history = histories[i] != nullptr ? histories[i] : keyspace.index.Find(key);
    if (history != nullptr && point.key() <= history->newest().key()) return WhyUnread(point.key(), {});
    keyspace.Add(history, key, point, meta);
  }
  return {};
}

Status TimelineImpl::LoadAll() {
  const std::shared_ptr<const EngineView> view = state_.buffer.engine().Pin();
  for (const auto& keyspace : keyspaces_) RETURN_IF_ERROR(keyspace->Load(*view));
  RETURN_IF_ERROR(LoadRevision(*view, kAllocatedRevisionKey, &allocated_revision_));
  RETURN_IF_ERROR(state_.sweeper.Load(*view));
  for (KeyIndex& index : state_.indexes) index.BeginLoad();
  const std::uint64_t expected = state_.buffer.local().records;
  std::uint64_t records = 0;
  UnindexedRows unindexed;
  Status read;
  DeadRowFilter rows(ScanOf(*view));
  const Status scanned = rows.Scan(Table::kKv, {}, {}, [&](std::string_view table_key, std::string_view encoded) {
    if (Status loaded = LoadRow(table_key, encoded, &unindexed); !loaded.ok()) {
      read = std::move(loaded);
      return false;
    }
    if (++records % kProgressRecords == 0 && progress_) progress_(records, expected);
    return true;
  });
  RETURN_IF_ERROR(scanned);
  RETURN_IF_ERROR(read);
  RETURN_IF_ERROR(IndexRows(&unindexed));
  if (records != expected) {
    return Status::DataLoss("the keyspace holds " + std::to_string(records) + " records, written were " +
                            std::to_string(expected));
  }
  for (const auto& keyspace : keyspaces_) {
    keyspace->state().index.EndLoad();
    keyspace->state().range_counter.CountLoadedKeys();
  }
  if (progress_) progress_(records, expected);
  for (const auto& keyspace : keyspaces_) state_.revision = std::max(state_.revision, keyspace->compact_revision());
  state_.revision = std::max(state_.revision, allocated_revision_);
  state_.buffer.set_oldest_revision(records == 0 && state_.revision == 1 ? 0 : state_.revision + 1);
  return {};
}

// A scan must not evict the cache. A range that clients read again and again should get into it, though. So a large
// load counts as part of a scan unless it repeats a recent one. A scan is too long for that.
bool TimelineImpl::IsPartOfScan(const std::vector<RecordKey>& load) {
  constexpr std::size_t kSmallLoadRecordsMax = 16;
  constexpr std::size_t kRememberedLoads = 16;
  if (load.size() <= kSmallLoadRecordsMax || std::erase(recent_large_loads_, load.front()) > 0) return false;

  if (recent_large_loads_.size() == kRememberedLoads) recent_large_loads_.erase(recent_large_loads_.begin());
  recent_large_loads_.push_back(load.front());
  return true;
}

// A read of the disk mostly waits, so a large load is split among several threads of the pool.
void TimelineImpl::Load(std::shared_ptr<ReadSet> reads, std::function<void(Status)> done) {
  ++state_.cold_loads;
  std::vector<RecordKey> wanted = std::exchange(reads->missing, {});
  std::sort(wanted.begin(), wanted.end());
  wanted.erase(std::unique(wanted.begin(), wanted.end()), wanted.end());
  struct Progress {
    std::size_t parts_left = 0;
    Status status;
    std::function<void(Status)> done;
  };
  const std::size_t parts = std::clamp<std::size_t>(wanted.size() / kLoadPartRecordsMin, 1, kLoadPartsMax);
  const bool is_scan = IsPartOfScan(wanted);
  const auto progress = std::make_shared<Progress>(Progress{parts, {}, std::move(done)});
  const auto start_of = [&](std::size_t part) {
    return wanted.begin() + static_cast<std::ptrdiff_t>(wanted.size() * part / parts);
  };
  for (std::size_t part = 0; part < parts; ++part) {
    auto found = std::make_shared<std::vector<BufferedRecord>>();
    state_.buffer.engine().Read(
        nullptr,
        [keys = std::vector(start_of(part), start_of(part + 1)), found](const EngineView& view) {
          Result<std::vector<BufferedRecord>> records = ReadRecords(view, keys);
          if (records.ok()) found->swap(*records);
          return records.status();
        },
        [this, reads, found, progress, is_scan, alive = state_.lifetime.token()](const Status& read) {
          const Status status = alive.expired() ? ReplacedBySnapshot() : read;
          if (status.ok()) OnLoaded(reads.get(), *found, is_scan);
          if (progress->status.ok()) progress->status = status;
          if (--progress->parts_left == 0) progress->done(progress->status);
        });
  }
}

void TimelineImpl::OnLoaded(ReadSet* reads, const std::vector<BufferedRecord>& records, bool is_scan) {
  for (const BufferedRecord& loaded : records) {
    const RecordKey key = loaded.key;
    const Bytes& record = loaded.record;
    // A read of a few large values must not evict all others either.
    if (is_scan ? state_.cache.HasRoomFor(record) : reads->loaded_bytes < state_.cache.capacity_bytes() / 8) {
      const std::optional<Record> decoded = DecodeRecord(record);
      KeyHistory* history = decoded ? state_.indexes[decoded->model].Find(decoded->kv.key.view()) : nullptr;
      if (history != nullptr && history->newest().key() == key) state_.cache.Put(history, record);
    }
    reads->loaded_bytes += record.size();
    reads->loaded.insert_or_assign(key, record);
  }
}

void TimelineImpl::Begin() {
  CHECK(!state_.transaction.open) << "one transaction at a time";
  state_.transaction.open = true;
}

std::vector<Event> TimelineImpl::Commit() {
  OpenTransaction& transaction = state_.transaction;
  CHECK(transaction.open);
  transaction.open = false;
  transaction.superseded.clear();
  if (transaction.superseded.capacity() > kSupersededCapacityMax) transaction.superseded.shrink_to_fit();
  if (has_writes() || QUORATE_BUG(mvcc_revision_bumped_by_empty_transaction)) ++state_.revision;
  return std::exchange(transaction.events, {});
}

Revision TimelineImpl::AllocateRevisionAtLeast(Revision min_revision) {
  CHECK(!state_.transaction.open);
  state_.revision = std::max(state_.revision + 1, min_revision);
  SaveRevision(state_.buffer, kAllocatedRevisionKey, state_.revision, &allocated_revision_);
  return allocated_revision_;
}

Revision TimelineImpl::History(Model model, Revision from, Revision to, std::size_t max_events,
                               const std::function<void(const Event&)>& visit) const {
  const KeyspaceState& keyspace = keyspaces_[model]->state();
  const Revision compacted = keyspace.compact_revision;
  CHECK(compacted <= from && to <= state_.revision)
      << "history from " << from << " to " << to << ", but the available revisions are " << compacted << " to "
      << state_.revision;
  if (from > to) return from - 1;
  std::size_t events = 0;
  Revision covered = to;
  Revision current = from;
  const auto visit_record = [&](RecordKey key, const Bytes& encoded) {
    const Revision revision = key.revision;
    if (revision > to) return false;
    if (revision != current && events >= max_events) {
      covered = current;
      return false;
    }
    current = revision;
    std::optional<Record> record = DecodeRecord(encoded);
    CHECK(record.has_value()) << "the record at revision " << revision << " is damaged";
    if (record->model != model) {
      ++events;  // Records of other models count toward the limit too.
      return true;
    }
    if (revision == compacted && !keyspace.SurvivesCompaction(key, record->kv.key.view())) return true;
    visit(EventOf(*std::move(record)));
    ++events;
    return true;
  };
  RecordKey in_memory{from, 0};
  if (!HistoryInMemory(from)) {
    in_memory.revision = std::min(state_.buffer.oldest_revision(), to + 1);
    bool more = true;
    const Status status =
        state_.buffer.engine().Pin()->Scan(Table::kKv, EncodeRecordKey({from, 0}), EncodeRecordKey(in_memory),
                                           [&](std::string_view key, std::string_view) {
                                             const RecordKey record_key = DecodeRecordKey(key);
                                             return more = visit_record(record_key, state_.ReadBlocking(record_key));
                                           });
    CHECK(status.ok()) << status.message();
    if (!more) return covered;
  }
  state_.buffer.ForEachRecord(in_memory,
                              [&](const BufferedRecord& record) { return visit_record(record.key, record.record); });
  return covered;
}

void TimelineImpl::LoadHistory(Model model, Revision from, Revision to, std::size_t max_events, std::size_t max_bytes,
                               std::function<void(Result<HistoryChunk>)> done) {
  CHECK(!HistoryInMemory(from));
  ++state_.cold_loads;
  auto chunk = std::make_shared<HistoryChunk>();
  chunk->from = from;
  chunk->covered = std::min(to, state_.buffer.oldest_revision() - 1);
  auto work = [chunk, model, max_events, max_bytes, last = chunk->covered](const EngineView& view) -> Status {
    std::size_t rows = 0;
    std::size_t bytes = 0;
    Revision current = chunk->from;
    chunk->events.clear();
    chunk->covered = last;
    std::vector<StoredRow> stored;
    const auto visit = [&](std::string_view table_key, std::string_view row) {
      const RecordKey key = DecodeRecordKey(table_key);
      if (key.revision != current && (rows >= max_events || bytes >= max_bytes)) {
        chunk->covered = current;
        return false;
      }
      current = key.revision;
      ++rows;
      if (ModelOf(row) != model) return true;
      if (const std::optional<RecordRow> decoded = DecodeRow(row)) bytes += decoded->record_size;
      stored.push_back({key, Bytes::Copy(row)});
      return true;
    };
    RETURN_IF_ERROR(view.Scan(Table::kKv, EncodeRecordKey({chunk->from, 0}), EncodeRecordKey({last + 1, 0}), visit));
    ASSIGN_OR_RETURN(const std::vector<BufferedRecord> records, JoinValues(view, std::move(stored)));
    for (const BufferedRecord& joined : records) chunk->events.push_back(EventOf(*DecodeRecord(joined.record)));
    return {};
  };
  state_.buffer.engine().Read(
      nullptr, std::move(work),
      [this, chunk, model, done = std::move(done), alive = state_.lifetime.token()](const Status& status) {
        if (alive.expired()) return done(ReplacedBySnapshot());
        if (!status.ok()) return done(status);
        done(FinishHistory(keyspaces_[model]->state(), std::move(*chunk)));
      });
}

}  // namespace

Event EventOf(Record record) {
  return {record.tombstone ? Event::Type::kDelete : Event::Type::kPut, std::move(record.kv), record.model};
}

Status LoadRevision(const EngineView& view, std::string_view key, Revision* kept) {
  const Result<std::optional<Bytes>> row = view.Get(Table::kMeta, key);
  if (!row.ok() || !row->has_value()) return row.status();
  Reader r((*row)->view());
  *kept = static_cast<Revision>(r.GetOrdered64());
  if (r.Done()) return {};
  return Status::DataLoss("the row " + std::string(key) + " has " + std::to_string((*row)->size()) + " bytes");
}

void SaveRevision(WriteBuffer& buffer, std::string_view key, Revision revision, Revision* kept) {
  std::array<char, sizeof revision> before, after;
  StoreOrdered64(static_cast<std::uint64_t>(*kept), before.data());
  StoreOrdered64(static_cast<std::uint64_t>(revision), after.data());
  Bytes row = Bytes::Copy({after.data(), after.size()});
  if (*kept == 0) {
    buffer.Insert(Table::kMeta, key, std::move(row));
  } else {
    buffer.Replace(Table::kMeta, key, {before.data(), before.size()}, std::move(row));
  }
  *kept = revision;
}

std::optional<Bytes> TimelineState::FindRecord(const KeyHistory& history, const Point& point, ReadSet* reads) {
  if (&point == &history.newest()) {
    if (std::optional<Bytes> record = cache.Find(history)) {
      if (reads != nullptr && reads->retain_cache_hits) reads->loaded.emplace(point.key(), *record);
      return record;
    }
  }
  const RecordKey key = point.key();
  if (const Bytes* record = buffer.FindRecord(key)) return *record;
  if (pinned != nullptr) {
    if (const Bytes* record = pinned->Find(key)) return *record;
  }
  if (reads == nullptr) return ReadBlocking(key);
  if (const Bytes* record = reads->Find(key)) return *record;
  reads->missing.push_back(key);
  return std::nullopt;
}

Bytes TimelineState::ReadBlocking(RecordKey key) {
  ++blocking_reads;
  const std::shared_ptr<const EngineView> view = buffer.engine().Pin();
  const std::string table_key = EncodeRecordKey(key);
  const Result<std::optional<Bytes>> row = view->Get(Table::kKv, table_key);
  CHECK(row.ok()) << row.status().message();
  CHECK(row->has_value()) << "the index names a record at revision " << key.revision << "." << key.sub
                          << " that the engine does not hold";
  const Result<std::optional<Bytes>> value = view->Get(Table::kValue, table_key);
  CHECK(value.ok()) << value.status().message();
  Result<Bytes> record = JoinRecord((*row)->view(), value->value_or(Bytes()));
  CHECK(record.ok()) << record.status().message();
  return *std::move(record);
}

KeyHistory* KeyspaceState::Add(KeyHistory* history, std::string_view key, const Point& point, const NewestMeta& meta) {
  const std::uint64_t size = SizeOf(point);
  size_bytes += size;
  timeline.sweeper.AddLive(point.revision, size);
  if (point.revision >= timeline.buffer.local().compacted[model]) counts.Add(point.revision);
  if (history != nullptr && history->alive()) {
    size_in_use_bytes -= SizeOf(history->newest());
    --live_keys;
  }
  if (point.tombstone == 0) {
    size_in_use_bytes += size;
    ++live_keys;
  }
  if (history != nullptr) {
    const bool was_alive = history->alive();
    history->Append(point, meta);
    index.CountOlder(1);
    if (history->alive() != was_alive && !index.is_loading()) range_counter.ToggleKey(*history);
    return history;
  }
  std::unique_ptr<KeyHistory> new_history = KeyHistory::Make(key);
  new_history->Append(point, meta);
  history = new_history.get();
  index.Insert(std::move(new_history));
  if (!index.is_loading()) range_counter.AddKey(*history);
  return history;
}

Status KeyspaceState::CheckScanned(Revision from, Revision to, std::uint64_t found) const {
  const std::uint64_t written = counts.Between(from, to);
  if (found >= written) return {};
  return timeline.buffer.ReportDamage(Status::DataLoss("a scan of the revisions " + std::to_string(from) + " to " +
                                                       std::to_string(to) + " found " + std::to_string(found) +
                                                       " records, but " + std::to_string(written) + " were written"));
}

Result<std::unique_ptr<Timeline>> Timeline::Open(WriteBuffer& buffer, TimelineOptions options) {
  auto timeline = std::make_unique<TimelineImpl>(buffer, std::move(options));
  RETURN_IF_ERROR(timeline->LoadAll());
  return std::unique_ptr<Timeline>(std::move(timeline));
}

}  // namespace quorate::store
