#include "store/write_buffer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "store/state_hash.h"

namespace quorate::store {
namespace {

constexpr std::uint8_t kLocalStateFormat = 1;
constexpr std::uint8_t kLocalStateOfModels = 2;                              // others than etcd's were compacted, too
constexpr std::uint64_t kRecordOverheadBytes = sizeof(BufferedRecord) + 64;  // with the record's shared string
constexpr std::uint64_t kSmallOverheadBytes = 128;                           // of a row
constexpr std::size_t kSmallPlacesMin = 64;  // doubled as a batch grows: most groups are idle
constexpr std::size_t kSmallPlacesMax = 1024;

// Calls `visit` for each record. They were written long ago by another thread, so they are fetched ahead.
template <class Visit>
void ForEachFetched(const std::deque<BufferedRecord>& records, const Visit& visit) {
  constexpr std::size_t kRecordsAhead = 8;
  constexpr std::size_t kBytesAhead = 512, kCacheLineBytes = 64;
  auto ahead = records.begin() + static_cast<std::ptrdiff_t>(std::min(kRecordsAhead, records.size()));
  for (const BufferedRecord& record : records) {
    if (ahead != records.end()) {
      const std::string_view bytes = (ahead++)->record.view().substr(0, kBytesAhead);
      for (std::size_t at = 0; at < bytes.size(); at += kCacheLineBytes) __builtin_prefetch(&bytes[at]);
    }
    visit(record);
  }
}

std::uint64_t BufferedBytesOf(std::string_view key, const std::optional<Bytes>& value) {
  return key.size() + (value ? value->size() : 0) + kSmallOverheadBytes;
}

}  // namespace

WriteBufferOptions WriteBufferOptions::ScaledFor(std::uint64_t memory_bytes) const {
  constexpr std::uint64_t kUnscaledMemoryBytes = 512 << 20;
  constexpr std::uint64_t kScaleMax = 4;
  const std::uint64_t scale = std::clamp<std::uint64_t>(memory_bytes / kUnscaledMemoryBytes, 1, kScaleMax);
  // The recent past grows faster, because it is kept in whole batches.
  return {batch_bytes * scale, batch_records * scale, recent_bytes * scale * scale, backlog_bytes * scale, retry_ns,
          stripe_revisions};
}

std::string LocalState::Encode() const {
  Writer others;
  for (std::size_t model = 1; model < kModels; ++model) {
    if (compacted.at(model) == 0) continue;
    others.Put8(static_cast<std::uint8_t>(model));
    others.PutVarint(static_cast<std::uint64_t>(compacted.at(model)));
  }
  Writer w;
  w.Put8(others.str().empty() ? kLocalStateFormat : kLocalStateOfModels);
  w.Put64(hash);
  w.Put64(dropped_hash);
  w.PutVarint(records);
  w.PutVarint(static_cast<std::uint64_t>(compacted[Model::kEtcd]));
  w.PutRaw(others.str());
  return std::move(w).Take();
}

std::optional<LocalState> LocalState::Decode(std::string_view encoded) {
  Reader r(encoded);
  const std::uint8_t format = r.Get8();
  if (format != kLocalStateFormat && format != kLocalStateOfModels) return std::nullopt;
  LocalState state;
  state.hash = r.Get64();
  state.dropped_hash = r.Get64();
  state.records = r.GetVarint();
  state.compacted[Model::kEtcd] = static_cast<Revision>(r.GetVarint());
  while (format == kLocalStateOfModels && r.ok() && !r.AtEnd()) {
    const std::uint8_t model = r.Get8();
    if (model == 0 || model >= kModels) return std::nullopt;
    state.compacted.at(model) = static_cast<Revision>(r.GetVarint());
  }
  return r.Done() ? std::optional<LocalState>(state) : std::nullopt;
}

std::vector<TableWrite> SealedBatch::DeadListRows(Sweeps sweeps) const {
  std::vector<TableWrite> rows = EncodeDeadLists(dead, stripe_revisions);
  if (sweeps == Sweeps::kLeftOut) return rows;

  for (const DeadList& list : swept) rows.push_back({Table::kDead, EncodeRecordKey(list.records.front().key), {}});
  std::ranges::sort(rows, {}, &TableWrite::key);
  return rows;
}

void SealedBatch::VisitRecords(Sweeps sweeps, const RowVisitor& visit) const {
  for (const TableWrite& row : DeadListRows(sweeps)) visit(row.table, row.key, row.value ? &*row.value : nullptr);

  std::vector<DeadRecord> deletes = dropped;
  if (sweeps == Sweeps::kIncluded) {
    for (const DeadList& list : swept) deletes.insert(deletes.end(), list.records.begin(), list.records.end());
  }
  std::ranges::sort(deletes, {}, &DeadRecord::key);
  for (const DeadRecord& gone : deletes) visit(Table::kKv, EncodedRecordKey(gone.key).view(), nullptr);
  bool has_apart_values = false;
  ForEachFetched(records, [&](const BufferedRecord& record) {
    if (record.apart_value_size == 0) {
      visit(Table::kKv, EncodedRecordKey(record.key).view(), &record.record);
      return;
    }
    has_apart_values = true;
    Writer w;
    PutRowOfApartValue(record.record.view(), record.apart_value_size, record.apart_value_crc, &w);
    const Bytes row = std::move(w).TakeBytes();
    visit(Table::kKv, EncodedRecordKey(record.key).view(), &row);
  });

  for (const DeadRecord& gone : deletes) {
    if (gone.apart) visit(Table::kValue, EncodedRecordKey(gone.key).view(), nullptr);
  }
  if (!has_apart_values) return;
  ForEachFetched(records, [&](const BufferedRecord& record) {
    if (record.apart_value_size == 0) return;
    const Bytes value = record.record.Slice(record.record.size() - record.apart_value_size);
    visit(Table::kValue, EncodedRecordKey(record.key).view(), &value);
  });
}

std::vector<TableWrite> SealedBatch::SmallOnes() const {
  const auto less = [](const TableWrite* a, const TableWrite* b) {
    return std::tie(a->table, a->key) < std::tie(b->table, b->key);
  };
  std::vector<const TableWrite*> sorted;
  sorted.reserve(small.size());
  for (const TableWrite& row : small) sorted.push_back(&row);
  std::stable_sort(sorted.begin(), sorted.end(), less);
  std::vector<TableWrite> last;
  last.reserve(sorted.size());
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    if (i + 1 == sorted.size() || less(sorted[i], sorted[i + 1])) last.push_back(*sorted[i]);
  }
  return last;
}

EngineBatch SealedBatch::Build(Sweeps sweeps) const {
  EngineBatch batch;
  batch.applied = applied;
  batch.bytes = bytes;
  batch.frees_history = sweeps == Sweeps::kIncluded && !swept.empty();
  batch.writes = SmallOnes();
  batch.more = [this, sweeps](const RowVisitor& visit) { VisitRecords(sweeps, visit); };
  std::vector<std::pair<RecordKey, RecordKey>> runs = dropped_runs;
  std::sort(runs.begin(), runs.end());
  for (const Table table : {Table::kKv, Table::kValue}) {
    for (const auto& [first, last] : runs) {
      batch.erased.push_back({table, EncodeRecordKey(first), EncodeRecordKey({last.revision, last.sub + 1})});
    }
  }
  return batch;
}

void CollectedRows::Insert(Table table, std::string key, Bytes value) {
  hash += RecordHash(table, key, value.view());
  rows.push_back({table, std::move(key), std::move(value)});
  bytes += BufferedBytesOf(rows.back().key, rows.back().value);
}

void CollectedRows::Replace(Table table, std::string key, std::string_view old_value, Bytes value) {
  hash -= RecordHash(table, key, old_value);
  Insert(table, std::move(key), std::move(value));
}

void CollectedRows::Erase(Table table, std::string key, std::string_view old_value) {
  hash -= RecordHash(table, key, old_value);
  rows.push_back({table, std::move(key), std::nullopt});
  bytes += BufferedBytesOf(rows.back().key, rows.back().value);
}

WriteBuffer::WriteBuffer(Engine& engine, WriteBufferOptions options)
    : engine_(engine), options_(options), applied_(engine.flushed()) {}

WriteBuffer::~WriteBuffer() = default;

Status WriteBuffer::Load() {
  const Result<std::optional<Bytes>> found = engine_.Pin()->Get(Table::kLocal, LocalState::kKey);
  if (!found.ok()) return found.status();
  local_ = {};
  if (!found->has_value()) return {};
  const std::optional<LocalState> local = LocalState::Decode((*found)->view());
  if (!local) return Status::DataLoss("the keyspace's own bookkeeping is damaged or of a newer format");
  local_ = *local;
  return {};
}

Status WriteBuffer::ReportDamage(Status why) const {
  engine_.Apart([why] { return why; }, [](const Status&) {});
  return why;
}

SealedBatch& WriteBuffer::open() {
  if (!open_) {
    open_ = true;
    batches_.push_back(std::make_shared<SealedBatch>());
    batches_.back()->sequence = ++sequence_;
    batches_.back()->stripe_revisions = options_.stripe_revisions;
  }
  return *batches_.back();
}

void WriteBuffer::Count(std::uint64_t bytes) {
  batches_.back()->bytes += bytes;
  total_bytes_ += bytes;
  backlog_bytes_ += bytes;
}

// Most are the same few again and again: the time, the revision, a session's turn. They take their former place, and
// count all the same, since the log is released only by batches that get full.
void WriteBuffer::AddSmall(Table table, std::string_view key, std::uint32_t key_crc, std::optional<Bytes>&& value) {
  SealedBatch& batch = open();
  Count(BufferedBytesOf(key, value));
  if (batch.small.size() >= last_small_.size() && last_small_.size() < kSmallPlacesMax) {
    last_small_.assign(std::max(kSmallPlacesMin, 2 * last_small_.size()), nullptr);
  }

  TableWrite*& last = last_small_.at(key_crc % last_small_.size());
  if (last == nullptr || last->table != table || last->key != key) {
    last = &batch.small.emplace_back();
    last->table = table;
    last->key = key;
  }
  last->value = std::move(value);
}

void WriteBuffer::Insert(Table table, std::string_view key, Bytes value) {
  const std::uint32_t key_crc = Crc32c(key);
  local_.hash += RecordHash(table, key_crc, value.view());
  AddSmall(table, key, key_crc, std::move(value));
}

void WriteBuffer::Replace(Table table, std::string_view key, std::string_view old_value, Bytes value) {
  const std::uint32_t key_crc = Crc32c(key);
  local_.hash += RecordHash(table, key_crc, value.view()) - RecordHash(table, key_crc, old_value);
  AddSmall(table, key, key_crc, std::move(value));
}

void WriteBuffer::Erase(Table table, std::string_view key, std::string_view old_value) {
  const std::uint32_t key_crc = Crc32c(key);
  local_.hash -= RecordHash(table, key_crc, old_value);
  AddSmall(table, key, key_crc, std::nullopt);
}

void WriteBuffer::AddCollected(CollectedRows collected) {
  SealedBatch& batch = open();
  Count(collected.bytes);
  local_.hash += collected.hash;

  for (auto row = batch.small.rbegin(); row != batch.small.rend(); ++row) collected.rows.push_front(std::move(*row));
  batch.small = std::move(collected.rows);
  last_small_.clear();
}

WriteBuffer::AddedRow WriteBuffer::AddRecord(RecordKey key, Bytes record) {
  const Bytes value = ApartValue(record);
  const auto value_size = static_cast<std::uint32_t>(value.size());
  const std::uint32_t value_crc = value.empty() ? 0 : Crc32c(value.view());
  Writer row;
  if (!value.empty()) PutRowOfApartValue(record.view(), value_size, value_crc, &row);
  const AddedRow added{Crc32c(value.empty() ? record.view() : row.view()), !value.empty()};
  local_.hash += RecordRowHash(key, added.crc);
  ++local_.records;

  SealedBatch& batch = open();
  Count(record.size() + kRecordOverheadBytes);
  batch.records.push_back({key, std::move(record), value_size, value_crc});
  return added;
}

void WriteBuffer::ListAsDead(const std::vector<DeadRecord>& records) {
  SealedBatch& batch = open();
  batch.dead.insert(batch.dead.end(), records.begin(), records.end());
  Count(records.size() * sizeof(DeadRecord));
}

// The batch is sealed at once, because an idle group would otherwise keep the disk space.
void WriteBuffer::Sweep(std::vector<DeadList> lists) {
  SealedBatch& batch = open();
  for (const DeadList& list : lists) Count(list.records.size() * sizeof(DeadRecord));
  batch.swept = std::move(lists);
  Seal();
}

void WriteBuffer::Drop(const std::vector<DeadRecord>& dropped, const std::vector<std::pair<RecordKey, RecordKey>>& runs,
                       std::uint64_t records, std::uint64_t hash) {
  SealedBatch& batch = open();
  batch.dropped.insert(batch.dropped.end(), dropped.begin(), dropped.end());
  batch.dropped_runs.insert(batch.dropped_runs.end(), runs.begin(), runs.end());
  Count(dropped.size() * sizeof(DeadRecord) + runs.size() * sizeof(runs[0]));
  local_.records -= records;
  local_.dropped_hash += hash;
  // Over the bound no entry comes any more, whose Commit would seal it.
  const bool over_bound = batch.bytes >= options_.backlog_bytes && !QUORATE_BUG(store_compaction_never_flushed);
  if (batch.dropped.size() >= options_.batch_records || over_bound) Seal();
}

void WriteBuffer::BeginLongEntry() {
  CHECK(!long_entry_);
  long_entry_ = LongEntryStart{local_};
  if (!open_) return;

  const SealedBatch& batch = *batches_.back();
  long_entry_ = LongEntryStart{local_, batch.records.size(), batch.small.size(), batch.bytes};
  std::ranges::fill(last_small_, nullptr);  // The entry must not overwrite the rows of earlier ones.
}

void WriteBuffer::EndLongEntry() {
  CHECK(long_entry_);
  long_entry_.reset();
  for (std::function<void()>& task : std::exchange(after_long_entry_, {})) engine_.executor().Post(std::move(task));
}

// Splits the open batch where the long entry began, and seals the first part.
void WriteBuffer::SealBeforeLongEntry() {
  const auto move_first = [](auto* from, std::size_t count, auto* to) {
    for (; count > 0; --count) {
      to->push_back(std::move(from->front()));
      from->pop_front();
    }
  };

  CHECK(long_entry_.has_value());
  SealedBatch& current = open();
  const LongEntryStart start = std::exchange(*long_entry_, {long_entry_->local});
  auto earlier = std::make_shared<SealedBatch>();
  move_first(&current.records, start.records, &earlier->records);
  move_first(&current.small, start.small, &earlier->small);
  earlier->dropped.swap(current.dropped);
  earlier->dropped_runs.swap(current.dropped_runs);
  earlier->dead.swap(current.dead);
  earlier->bytes = start.bytes;
  current.bytes -= start.bytes;

  earlier->applied = applied_;
  earlier->small.push_back({Table::kLocal, std::string(LocalState::kKey), Bytes(start.local.Encode())});
  earlier->stripe_revisions = current.stripe_revisions;
  earlier->sequence = std::exchange(current.sequence, ++sequence_);
  batches_.insert(batches_.end() - 1, std::move(earlier));
  WriteNext();
}

void WriteBuffer::Commit(LogIndex applied) {
  applied_ = applied;
  if (std::exchange(must_forget_oldest_, false)) ForgetOldest();
  if (!open_) return;
  const SealedBatch& batch = *batches_.back();
  if (batch.bytes >= options_.batch_bytes || batch.records.size() >= options_.batch_records) Seal();
}

void WriteBuffer::Seal() {
  CHECK(!long_entry_) << "a batch must end between two entries";
  SealedBatch& batch = open();
  batch.applied = applied_;
  batch.small.push_back({Table::kLocal, std::string(LocalState::kKey), Bytes(local_.Encode())});
  open_ = false;
  last_small_ = std::vector<TableWrite*>();
  WriteNext();
}

void WriteBuffer::WriteNext() {
  const std::size_t sealed = batches_.size() - (open_ ? 1 : 0);
  if (writing_ != Writing::kNo || written_ == sealed) return;
  writing_ = Writing::kYes;
  std::shared_ptr<const SealedBatch> batch = batches_[written_];
  auto done = [this, alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
    if (!alive.expired()) OnWritten(status);
  };
  if (QUORATE_BUG(store_applied_index_apart)) {
    engine_.Write(
        [batch] {
          return EngineBatch{batch->applied, {}, {}};
        },
        [this, batch, done, alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
          if (alive.expired()) return;
          if (!status.ok()) return done(status);
          engine_.Write([batch] { return batch->Build(); }, done);
        });
    return;
  }
  engine_.Write([batch] { return batch->Build(); }, std::move(done));
}

void WriteBuffer::OnWritten(const Status& status) {
  if (writing_ == Writing::kStopping) {
    if (status.ok()) backlog_bytes_ -= batches_[written_++]->bytes;
    writing_ = Writing::kStopped;
    return Stopped();
  }
  writing_ = Writing::kNo;
  if (!status.ok()) {
    Tell(status);
    engine_.executor().After(options_.retry_ns, [this, alive = std::weak_ptr<const bool>(alive_)] {
      if (!alive.expired()) WriteNext();
    });
    return;
  }
  backlog_bytes_ -= batches_[written_]->bytes;
  ++written_;
  ForgetOldest();
  Tell(status);
  WriteNext();
}

void WriteBuffer::Stop(std::function<void()> done) {
  waiters_.push_back({kStopSequence, [done = std::move(done)](const Status&) { done(); }});
  if (writing_ == Writing::kYes) {
    writing_ = Writing::kStopping;
    return;
  }
  writing_ = Writing::kStopped;
  engine_.executor().Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired()) Stopped();
  });
}

void WriteBuffer::Stopped() {
  std::vector<Waiter> told;
  std::erase_if(waiters_, [&](Waiter& waiter) {
    if (waiter.sequence != kStopSequence) return false;
    told.push_back(std::move(waiter));
    return true;
  });
  for (const Waiter& waiter : told) waiter.done({});
}

void WriteBuffer::Resume() {
  if (writing_ == Writing::kStopping) writing_ = Writing::kYes;
  if (writing_ != Writing::kStopped) return;
  writing_ = Writing::kNo;
  WriteNext();
  if (writing_ != Writing::kNo || (waiters_.empty() && waiting_room_.empty())) return;
  // The batch that completed during the stop has not notified its waiters, and no other batch is about to.
  engine_.executor().Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired() && !stopped()) Tell({});
  });
}

void WriteBuffer::ForgetOldest() {
  // The long entry has found in memory what it will read.
  must_forget_oldest_ = long_entry_.has_value();
  if (must_forget_oldest_) return;

  while (written_ > 0 && (total_bytes_ - backlog_bytes_ > options_.recent_bytes || batches_.front()->records.empty())) {
    const SealedBatch& oldest = *batches_.front();
    total_bytes_ -= oldest.bytes;
    if (!oldest.records.empty()) {
      oldest_revision_ = std::max(oldest_revision_, oldest.records.back().key.revision + 1);
    }
    // Giving back so many small pieces of memory takes milliseconds: not on the thread that answers.
    engine_.Apart([gone = std::move(batches_.front())] { return Status(); }, [](const Status&) {});
    batches_.pop_front();
    --written_;
  }
}

// Waiters may ask for more from within.
void WriteBuffer::Tell(const Status& status) {
  const std::uint64_t written = written_ == 0 ? 0 : batches_[written_ - 1]->sequence;
  const std::uint64_t first_left = written_ < batches_.size() ? batches_[written_]->sequence : sequence_ + 1;
  std::vector<Waiter> told;
  std::erase_if(waiters_, [&](Waiter& waiter) {
    if (waiter.sequence == kStopSequence) return false;
    if (status.ok() && waiter.sequence > written && waiter.sequence >= first_left) return false;
    told.push_back(std::move(waiter));
    return true;
  });
  std::vector<std::function<void()>> ready;
  std::erase_if(waiting_room_, [&](auto& waiter) {
    if (backlog_bytes_ >= waiter.first) return false;
    ready.push_back(std::move(waiter.second));
    return true;
  });
  for (const Waiter& waiter : told) waiter.done(status);
  for (const auto& call : ready) call();
}

const Bytes* WriteBuffer::FindRecord(RecordKey key) const {
  // The newest batch first: what is read is most often what was written last.
  for (auto batch = batches_.rbegin(); batch != batches_.rend(); ++batch) {
    const std::deque<BufferedRecord>& records = (*batch)->records;
    if (records.empty() || key < records.front().key) continue;
    if (records.back().key < key) return nullptr;
    const auto found = std::lower_bound(records.begin(), records.end(), key,
                                        [](const BufferedRecord& record, RecordKey k) { return record.key < k; });
    return found != records.end() && found->key == key ? &found->record : nullptr;
  }
  return nullptr;
}

void WriteBuffer::ForEachRecord(RecordKey from, const std::function<bool(const BufferedRecord&)>& visit) const {
  for (const auto& batch : batches_) {
    if (batch->records.empty() || batch->records.back().key < from) continue;
    auto record = std::lower_bound(batch->records.begin(), batch->records.end(), from,
                                   [](const BufferedRecord& r, RecordKey k) { return r.key < k; });
    for (; record != batch->records.end(); ++record) {
      if (!visit(*record)) return;
    }
  }
}

void WriteBuffer::Flush(std::function<void(Status)> done) {
  if (long_entry_) {
    SealBeforeLongEntry();
    waiters_.push_back({sequence_ - 1, std::move(done)});
    return;
  }

  if (open_ || engine_.flushed() != applied_) {
    if (open_ || written_ == batches_.size()) Seal();
  }
  if (written_ == batches_.size()) {
    engine_.executor().Post([done = std::move(done)] { done({}); });
    return;
  }
  waiters_.push_back({sequence_, std::move(done)});
}

Image WriteBuffer::Pin() {
  if (long_entry_) {
    SealBeforeLongEntry();
  } else if (open_) {
    Seal();
  }

  Image image{engine_.Pin(), {}, long_entry_ ? long_entry_->local : local_, applied_};
  image.above.assign(batches_.begin() + static_cast<std::ptrdiff_t>(written_), batches_.end() - (open_ ? 1 : 0));
  return image;
}

LogIndex WriteBuffer::flushed() const {
  if (QUORATE_BUG(store_flush_reports_early)) return applied_;
  return engine_.flushed();
}

}  // namespace quorate::store
