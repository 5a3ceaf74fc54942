#include "store/timeline.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <ranges>
#include <span>
#include <string>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "store/dead_lists.h"
#include "store/model_keyspace.h"
#include "store/record_reads.h"
#include "store/state_hash.h"
#include "store/timeline_state.h"

namespace quorate::store {
namespace {

constexpr std::size_t kProgressRecords = 8'192;
constexpr std::size_t kLoadPartRecordsMin = 8;
constexpr std::size_t kLoadPartsMax = 3;            // One fewer than the read pool has threads.
constexpr std::size_t kLoadPartRecordsMax = 4'096;  // Each part ends with a step on the owner's thread.

Status ReplacedBySnapshot() {
  return Status::Unavailable("the keyspace was replaced by a snapshot meanwhile");
}

// Whether a watch gets the record. Of the compact revision, it gets only what compaction keeps.
bool IsVisibleInHistory(const KeyspaceState& keyspace, RecordKey key, const Record& record) {
  return key.revision != keyspace.compact_revision || keyspace.SurvivesCompaction(key, record.kv.key.view());
}

std::vector<Event> EventsOf(const KeyspaceState& keyspace, const std::vector<BufferedRecord>& records) {
  std::vector<Event> events;
  events.reserve(records.size());
  for (const BufferedRecord& stored : records) {
    std::optional<Record> record = DecodeRecord(stored.record);
    CHECK(record.has_value()) << "the record at revision " << stored.key.revision << " is damaged";
    if (IsVisibleInHistory(keyspace, stored.key, *record)) events.push_back(EventOf(*std::move(record)));
  }
  return events;
}

// Compaction may have advanced during the scan, so only the revisions that it still keeps are checked.
Result<HistoryChunk> FinishHistory(const KeyspaceState& keyspace, Revision from, Revision covered,
                                   const std::vector<BufferedRecord>& records) {
  const Revision first_kept = std::max(from, keyspace.compact_revision);
  const auto is_kept = [first_kept](const BufferedRecord& record) { return record.key.revision >= first_kept; };
  RETURN_IF_ERROR(keyspace.CheckScanned(first_kept, covered, std::ranges::count_if(records, is_kept)));
  return HistoryChunk{from, covered, EventsOf(keyspace, records)};
}

Result<RevisionPart> FinishRevisionPart(const KeyspaceState& keyspace, RevisionPart part, const ScannedRecords& scan) {
  part.records_read += scan.records.size();
  part.is_last = !scan.next;
  if (scan.next) part.next_sub = scan.next->sub;
  if (part.revision < keyspace.compact_revision) return part;

  if (part.is_last) RETURN_IF_ERROR(keyspace.CheckScanned(part.revision, part.revision, part.records_read));
  const std::uint64_t records = keyspace.counts.Between(part.revision, part.revision);
  part.records_left = records - std::min(records, part.records_read);
  part.events = EventsOf(keyspace, scan.records);
  return part;
}

// One call of Timeline::Load.
struct RecordLoad {
  std::shared_ptr<ReadSet> reads;
  std::vector<RecordKey> wanted;  // Ascending, once the parts have started.
  bool needs_values = true;
  std::function<void(Status)> done;

  bool is_scan = false;
  std::size_t parts = 0;
  std::size_t parts_started = 0;
  std::size_t parts_running = 0;
  Status status = {};
};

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
  bool has_writes() const override { return state_.transaction.records != 0; }
  std::vector<Event> Commit() override;
  Revision AllocateRevisionAtLeast(Revision min_revision) override;

  Revision History(Model model, Revision from, Revision to, std::size_t max_events,
                   const std::function<void(const Event&)>& visit) const override;
  bool HistoryInMemory(Revision from) const override { return from >= state_.buffer.oldest_revision(); }
  void LoadHistory(Model model, Revision from, Revision to, std::size_t max_events, std::size_t max_bytes,
                   std::function<void(Result<HistoryChunk>)> done) override;
  Revision EndOfSmallHistory(Model model, Revision from) const override {
    return keyspaces_[model]->state().counts.LastWithin(from, state_.rows.revision_events);
  }
  void LoadRevisionPart(Model model, const RevisionPart& previous, std::size_t max_events, std::size_t max_bytes,
                        std::function<void(Result<RevisionPart>)> done) override;
  env::Executor& executor() const override { return state_.buffer.engine().executor(); }
  void FreeLater(std::shared_ptr<const void> garbage) override {
    state_.buffer.engine().Apart([garbage = std::move(garbage)] { return Status(); }, [](const Status&) {});
  }
  void set_cache_bytes(std::uint64_t bytes) override { state_.cache.set_capacity_bytes(bytes); }

 private:
  bool IsPartOfScan(const std::vector<RecordKey>& load);
  Status LoadRow(std::string_view table_key, std::string_view encoded, UnindexedRows* rows);
  Status IndexRows(UnindexedRows* rows);
  void StartParts(const std::shared_ptr<RecordLoad>& load);
  void StartNextPart(const std::shared_ptr<RecordLoad>& load);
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

void TimelineImpl::Load(std::shared_ptr<ReadSet> reads, std::function<void(Status)> done) {
  ++state_.cold_loads;
  const bool needs_values = std::exchange(reads->missing_metadata, 0) != reads->missing.size();
  std::vector<RecordKey> wanted = std::exchange(reads->missing, {});
  const auto load = std::make_shared<RecordLoad>(std::move(reads), std::move(wanted), needs_values, std::move(done));

  const auto sort = [load] {
    std::ranges::sort(load->wanted);
    load->wanted.erase(std::ranges::unique(load->wanted).begin(), load->wanted.end());
  };
  if (load->wanted.size() <= kLoadPartRecordsMax) {
    sort();
    StartParts(load);
    return;
  }

  const auto sort_in_pool = [sort](const EngineView&) {
    sort();
    return Status();
  };
  state_.buffer.engine().Read(nullptr, sort_in_pool, [this, load, alive = state_.lifetime.token()](const Status& read) {
    const Status status = alive.expired() ? ReplacedBySnapshot() : read;
    if (status.ok()) {
      StartParts(load);
    } else {
      load->done(status);
    }
  });
}

// A read of the disk mostly waits, so a large load is split among several threads of the pool.
void TimelineImpl::StartParts(const std::shared_ptr<RecordLoad>& load) {
  const std::size_t records = load->wanted.size();
  const std::size_t parts_at_once = std::clamp<std::size_t>(records / kLoadPartRecordsMin, 1, kLoadPartsMax);
  load->parts = std::max(parts_at_once, (records + kLoadPartRecordsMax - 1) / kLoadPartRecordsMax);
  load->is_scan = load->needs_values && IsPartOfScan(load->wanted);
  for (std::size_t part = 0; part < parts_at_once; ++part) StartNextPart(load);
}

void TimelineImpl::StartNextPart(const std::shared_ptr<RecordLoad>& load) {
  const std::size_t first = load->wanted.size() * load->parts_started / load->parts;
  const std::size_t end = load->wanted.size() * ++load->parts_started / load->parts;
  ++load->parts_running;

  struct Found {
    std::vector<BufferedRecord> records;
    std::vector<StoredMetadata> metadata;
  };
  const auto found = std::make_shared<Found>();
  auto read = [keys = std::span(load->wanted).subspan(first, end - first) | std::ranges::to<std::vector>(), found,
               needs_values = load->needs_values](const EngineView& view) -> Status {
    if (needs_values) {
      ASSIGN_OR_RETURN(found->records, ReadRecords(view, keys));
    } else {
      ASSIGN_OR_RETURN(found->metadata, ReadMetadata(view, keys));
    }
    return {};
  };

  auto on_read = [this, load, found, alive = state_.lifetime.token()](const Status& status) {
    --load->parts_running;
    if (load->status.ok()) load->status = alive.expired() ? ReplacedBySnapshot() : status;
    if (load->status.ok()) {
      OnLoaded(load->reads.get(), found->records, load->is_scan);
      load->reads->metadata.insert(found->metadata.begin(), found->metadata.end());
      if (load->parts_started < load->parts) StartNextPart(load);
    }
    if (load->parts_running == 0) std::exchange(load->done, nullptr)(load->status);
  };
  state_.buffer.engine().Read(nullptr, std::move(read), std::move(on_read));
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
  if (has_writes() || QUORATE_BUG(mvcc_revision_bumped_by_empty_transaction)) ++state_.revision;

  std::vector<Event> events = std::exchange(transaction.events, {});
  if (std::exchange(transaction.records, 0) != events.size()) events.clear();
  return events;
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
    if (!IsVisibleInHistory(keyspace, key, *record)) return true;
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

  const Revision last = std::min(to, state_.buffer.oldest_revision() - 1);
  const RecordScan scan{model, {from, 0}, last, max_events, max_bytes, RecordScan::Cut::kBetweenRevisions};
  const auto scanned = std::make_shared<ScannedRecords>();
  auto on_read = [this, scan, scanned, done = std::move(done), alive = state_.lifetime.token()](const Status& status) {
    if (alive.expired() || !status.ok()) {
      done(alive.expired() ? ReplacedBySnapshot() : status);
      return;
    }
    const Revision covered = scanned->next ? scanned->last_revision : scan.last;
    done(FinishHistory(keyspaces_[scan.model]->state(), scan.first.revision, covered, scanned->records));
  };
  state_.buffer.engine().Read(
      nullptr, [scan, scanned](const EngineView& view) { return ScanRecords(view, scan, scanned.get()); },
      std::move(on_read));
}

void TimelineImpl::LoadRevisionPart(Model model, const RevisionPart& previous, std::size_t max_events,
                                    std::size_t max_bytes, std::function<void(Result<RevisionPart>)> done) {
  const RevisionPart start{previous.revision, previous.next_sub, 0, previous.records_read};
  const RecordScan scan{model,     {start.revision, start.next_sub}, start.revision, max_events,
                        max_bytes, RecordScan::Cut::kAnywhere};
  const auto scanned = std::make_shared<ScannedRecords>();
  auto on_read = [this, model, start, scanned, done = std::move(done),
                  alive = state_.lifetime.token()](const Status& status) {
    if (alive.expired() || !status.ok()) {
      done(alive.expired() ? ReplacedBySnapshot() : status);
      return;
    }
    done(FinishRevisionPart(keyspaces_[model]->state(), start, *scanned));
  };

  Engine& engine = state_.buffer.engine();
  if (HistoryInMemory(start.revision)) {
    ScanRecords(state_.buffer, scan, scanned.get());
    engine.executor().Post(std::bind_front(std::move(on_read), Status()));
    return;
  }
  ++state_.cold_loads;
  engine.Read(
      nullptr, [scan, scanned](const EngineView& view) { return ScanRecords(view, scan, scanned.get()); },
      std::move(on_read));
}

}  // namespace

Event EventOf(Record record) {
  return {record.tombstone ? Event::Type::kDelete : Event::Type::kPut, std::move(record.kv), record.model};
}

NewestMeta MetadataOf(const Bytes& put_record) {
  const KeyValue kv = MustDecodePut(put_record);
  return {kv.create_revision, kv.version, kv.lease};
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
  if (point.key() == history.newest().key()) {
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

std::optional<NewestMeta> TimelineState::FindMetadata(const KeyHistory& history, const Point& point, ReadSet* reads) {
  if (point.key() == history.newest().key()) return history.meta();
  if (const NewestMeta* meta = transaction.MetaOf(point.key())) return *meta;

  for (const ReadSet* set : {pinned.get(), static_cast<const ReadSet*>(reads)}) {
    if (const NewestMeta* meta = set == nullptr ? nullptr : set->FindMetadata(point.key())) return *meta;
  }

  if (const std::optional<Bytes> record = FindRecord(history, point, reads)) return MetadataOf(*record);
  ++reads->missing_metadata;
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
