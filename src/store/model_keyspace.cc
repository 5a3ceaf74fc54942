#include "store/model_keyspace.h"

#include <algorithm>
#include <ranges>
#include <string>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/limits/sliced_task.h"
#include "store/range_planner.h"

namespace quorate::store {
namespace {

std::string CompactRevisionKey(Model model) {
  std::string key(kCompactRevisionKey);
  if (model != Model::kEtcd) key += static_cast<char>(model);
  return key;
}

}  // namespace

Status ModelKeyspace::Load(const EngineView& view) {
  return LoadRevision(view, CompactRevisionKey(state_.model), &state_.compact_revision);
}

// Once an open transaction has written, its revision is readable too.
void ModelKeyspace::CheckReadable(Revision at) const {
  const Revision newest = timeline().revision + (timeline().transaction.records == 0 ? 0 : 1);
  const bool is_kept = state_.compact_revision <= at || state_.pins.OldestNeeded(state_.compact_revision) <= at;
  CHECK(is_kept && at <= newest) << "read at revision " << at << ", but the readable revisions are "
                                 << state_.compact_revision << " to " << newest;
}

std::optional<KeyValue> ModelKeyspace::Get(std::string_view key, Revision at, ReadSet* reads) const {
  if (at != 0) CheckReadable(at);
  const KeyHistory* history = state_.index.Find(key);
  if (history == nullptr) return std::nullopt;
  const Point* point = at == 0 ? &history->newest() : history->At(at);
  if (point == nullptr || point->tombstone != 0) return std::nullopt;
  const std::optional<Bytes> record = timeline().FindRecord(*history, *point, reads);
  if (!record) return std::nullopt;
  return MustDecodePut(*record);
}

std::optional<KeyValue> ModelKeyspace::GetMeta(std::string_view key) const {
  const KeyHistory* history = state_.index.Find(key);
  if (history == nullptr || !history->alive()) return std::nullopt;

  const NewestMeta& meta = history->meta();
  return KeyValue{Bytes::Copy(key), {}, meta.create, history->newest().revision, meta.version, meta.lease};
}

RangeResult ModelKeyspace::Range(std::string_view key, std::string_view end, const RangeOptions& options,
                                 ReadSet* reads) const {
  const bool is_long_read = reads != nullptr && reads->long_read != nullptr;
  if (options.revision != 0 && !is_long_read) CheckReadable(options.revision);

  const bool is_plain_get = end.empty() && !options.keys_only && !options.count_only && !options.sizes_only &&
                            options.filter == nullptr && !is_long_read;
  if (is_plain_get) return RangePlanner::ReadOneKey(state_, key, options, reads);
  return RangePlanner(state_, key, end, options, reads).Read();
}

std::string ModelKeyspace::ReadAhead(std::string_view key, std::string_view end, const RangeOptions& options,
                                     std::uint64_t bytes_max, ReadSet* reads) const {
  return RangePlanner(state_, key, end, options, reads).ReadAhead(bytes_max);
}

bool ModelKeyspace::ChangedSince(std::string_view key, std::string_view end, Revision since) const {
  if (since >= revision()) return since > revision();
  if (since < compact_revision() && !(end.empty() && Exists(key))) return true;
  bool changed = false;
  state_.index.ForEach(key, end, [&](const KeyHistory& history) {
    SlicedTask::CountWork(kVisitWork);
    changed = history.newest().revision > since;
    return !changed;
  });
  return changed;
}

std::vector<KeyVersion> ModelKeyspace::VersionsOf(std::string_view key, std::size_t limit) const {
  std::vector<KeyVersion> versions;
  const KeyHistory* history = state_.index.Find(key);
  const Point* point = history == nullptr ? nullptr : &history->newest();
  while (point != nullptr && versions.size() < limit) {
    const Revision written = point->revision;
    versions.push_back({written, point->tombstone != 0 ? 0 : std::max(written, compact_revision())});
    point = point->revision > compact_revision() ? history->At(point->revision - 1) : nullptr;
  }
  return versions;
}

std::uint64_t ModelKeyspace::SizeOf(std::string_view key, std::string_view end, Revision at, std::int64_t limit,
                                    SizePrecision precision) const {
  std::uint64_t bytes = 0;
  std::int64_t count = 0;
  std::size_t entries = 0;
  state_.index.ForEach(key, end, [&](const KeyHistory& history) {
    if (++entries > kLowerBoundEntriesMax && precision == SizePrecision::kLowerBound) return false;
    SlicedTask::CountWork(kVisitWork);

    const Point* point = at == 0 ? &history.newest() : history.At(at);
    if (point == nullptr || point->tombstone != 0) return true;
    bytes += point->record_size;
    return ++count != limit;
  });
  return bytes;
}

void ModelKeyspace::VisitSizes(std::string_view first, const SizeVisitor& visit) const {
  state_.index.ForEach(first, std::string_view("\0", 1), [&visit](const KeyHistory& history) {
    const std::uint64_t newest_bytes = KeyspaceState::SizeOf(history.newest());
    std::uint64_t bytes = newest_bytes;
    for (const Point& point : history.older()) bytes += KeyspaceState::SizeOf(point);
    return visit(history.key(), bytes, history.alive() ? bytes - newest_bytes : bytes);
  });
}

std::string ModelKeyspace::FindChunkEnd(std::string_view key, std::string_view end, std::size_t max_keys,
                                        std::uint64_t max_bytes, Revision at) const {
  std::string chunk_end;
  std::size_t keys = 0;
  std::uint64_t bytes = 0;
  state_.index.ForEach(key, end, [&](const KeyHistory& history) {
    if (keys >= max_keys || bytes >= max_bytes) {
      chunk_end = history.key();
      return false;
    }
    ++keys;
    if (const Point* point = at == 0 ? &history.newest() : history.At(at)) bytes += point->record_size;
    return true;
  });
  return chunk_end;
}

void ModelKeyspace::Append(KeyHistory* history, Bytes encoded) {
  OpenTransaction& transaction = timeline().transaction;
  const RecordKey key{timeline().revision + 1, transaction.records++};
  std::optional<Record> record = DecodeRecord(encoded);
  CHECK(record.has_value());
  const KeyValue& kv = record->kv;
  const auto size = static_cast<std::uint32_t>(encoded.size());
  const WriteBuffer::AddedRow row = timeline().buffer.AddRecord(key, encoded);
  const Point point{key.revision, record->tombstone, key.sub, size, row.apart, row.crc};
  ++timeline().records_written;
  Bytes replaced;
  if (history != nullptr && history->alive()) {
    transaction.Supersede(*history);
    // The lookup also marks the slot as used, so that a key that is only written stays cached.
    replaced = timeline().cache.Find(*history).value_or(Bytes());
  }
  history = state_.Add(history, kv.key.view(), point, {kv.create_revision, kv.version, kv.lease});
  if (record->tombstone) {
    timeline().cache.Remove(history);
  } else {
    timeline().cache.Put(history, std::move(encoded));
  }
  if (transaction.records <= timeline().rows.revision_events) {
    transaction.events.emplace_back(EventOf(*std::move(record))).replaced = std::move(replaced);
  }
}

void ModelKeyspace::PrefetchForPuts(std::span<const std::string_view> keys) const {
  for (const std::span<const std::string_view> batch : keys | std::views::chunk(KeyIndex::kFindBatchKeys)) {
    for (const KeyHistory* history : state_.index.FindAll(batch)) {
      if (history != nullptr) timeline().cache.ExpectPut(*history);
    }
  }
}

void ModelKeyspace::Put(std::string_view key, Bytes value, std::int64_t lease, std::string_view model_data) {
  CHECK(timeline().transaction.open);
  KeyHistory* history = state_.index.Find(key);
  const Revision next = timeline().revision + 1;
  Revision create = next;
  std::int64_t version = 1;
  if (history != nullptr && history->alive()) {
    history->ExpectAppend();
    create = history->meta().create;
    version = history->meta().version + 1;
  } else if (history != nullptr && QUORATE_BUG(mvcc_version_survives_deletion)) {
    const Point* before = history->At(history->newest().revision - 1);
    if (before != nullptr) {
      version = MustDecodePut(*timeline().FindRecord(*history, *before, nullptr)).version + 1;
    }
  }
  Append(history, EncodePut(key, value.view(), create, next, version, lease, {state_.model, model_data}));
  ++puts_;
  put_bytes_ += key.size() + value.size();
}

bool ModelKeyspace::Delete(std::string_view key, std::string_view model_data) {
  CHECK(timeline().transaction.open);
  KeyHistory* history = state_.index.Find(key);
  if (history == nullptr || !history->alive()) return false;
  AppendTombstone(history, model_data);
  return true;
}

// A deletion leaves the key in the index, so the scan can go on.
std::int64_t ModelKeyspace::DeleteRange(std::string_view key, std::string_view end,
                                        const std::function<void(std::string_view key)>& on_deleted) {
  CHECK(timeline().transaction.open);
  std::int64_t deleted = 0;
  state_.index.ForEach(key, end, [&](const KeyHistory& history) {
    SlicedTask::CountWork(kVisitWork);
    if (!history.alive()) return;

    AppendTombstone(state_.index.Find(history.key()), {});
    on_deleted(history.key());
    ++deleted;
  });
  return deleted;
}

void ModelKeyspace::AppendTombstone(KeyHistory* history, std::string_view model_data) {
  SlicedTask::CountWork(kChangeWork + history->key().size() / kBytesPerWork);
  Append(history, EncodeTombstone(history->key(), timeline().revision + 1, {state_.model, model_data}));
  ++deletes_;
}

void ModelKeyspace::Compact(Revision at) {
  CHECK(!timeline().transaction.open);
  CHECK(state_.compact_revision < at && at <= revision())
      << "compaction at " << at << " of " << revision() << ", last was at " << state_.compact_revision;
  WriteBuffer& buffer = timeline().buffer;
  SaveRevision(buffer, CompactRevisionKey(state_.model), at, &state_.compact_revision);
  // Wake the compactor outside Apply, because its removals do not belong to any log entry.
  buffer.engine().executor().Post(timeline().lifetime.Guard([this] { compactor_.Wake(); }));
}

bool ModelKeyspace::PinRevision(const std::shared_ptr<const void>& owner, Revision at) {
  if (at > revision()) return false;
  if (state_.pins.Use(owner, at)) return true;
  if (at < compact_revision()) return false;
  state_.pins.Add(owner, at);
  return true;
}

std::uint32_t ModelKeyspace::Hash(Revision at) const {
  CheckReadable(at);
  const Result<std::uint32_t> hash = HashWalk::Blocking(state_, at);
  CHECK(hash.ok()) << hash.status().message();
  return *hash;
}

void ModelKeyspace::StartHash(Revision at, HashWalk::Done done) {
  CheckReadable(at);
  std::make_shared<HashWalk>(state_, at, std::move(done))->Start();
}

KeyspaceStats ModelKeyspace::stats() const {
  KeyspaceStats stats;
  stats.keys = state_.index.size();
  stats.live_keys = state_.live_keys;
  stats.puts = puts_;
  stats.deletes = deletes_;
  stats.put_bytes = put_bytes_;
  stats.records_compacted = compactor_.records_removed();
  stats.pins_added = state_.pins.added();
  stats.pins = state_.pins.size();
  stats.compaction_backlog = static_cast<std::uint64_t>(compactor_.behind());
  for (const KeyIndex& index : timeline().indexes) stats.index_bytes += index.memory_bytes();
  stats.dead_bytes = timeline().sweeper.dead_bytes();
  stats.cache_bytes = timeline().cache.bytes();
  stats.cold_loads = timeline().cold_loads;
  stats.blocking_reads = timeline().blocking_reads;
  return stats;
}

}  // namespace quorate::store
