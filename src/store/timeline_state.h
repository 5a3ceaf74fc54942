// Defines the state that Timeline shares with its keyspaces and their background work (compaction and hashing).
// Internal to store/, and not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/limits/sliced_task.h"
#include "store/key_index.h"
#include "store/keyspace.h"
#include "store/range_counter.h"
#include "store/record_counts.h"
#include "store/revision_pins.h"
#include "store/sweeper.h"
#include "store/timeline.h"
#include "store/value_cache.h"
#include "store/write_buffer.h"

namespace quorate::store {

Event EventOf(Record record);
NewestMeta MetadataOf(const Bytes& put_record);

// These read and write a revision in a kMeta row. `cached` is its in-memory copy, which is zero while the row does not
// exist.
Status LoadRevision(const EngineView& view, std::string_view key, Revision* cached);
void SaveRevision(WriteBuffer& buffer, std::string_view key, Revision revision, Revision* cached);

// The writes of the open transaction, across all keyspaces.
struct OpenTransaction {
  struct Superseded {
    RecordKey key;
    NewestMeta meta;
  };

  bool open = false;
  std::uint32_t records = 0;
  std::vector<Event> events;          // At most RowLimits::revision_events.
  std::deque<Superseded> superseded;  // Sorted lazily by MetaOf.
  bool sorted = true;

  void Supersede(const KeyHistory& history) {
    superseded.push_back({history.newest().key(), history.meta()});
    sorted = false;
  }
  // Returns the metadata of a record that this transaction has superseded, or null.
  const NewestMeta* MetaOf(RecordKey key) {
    if (superseded.empty()) return nullptr;
    const auto before = [](const Superseded& a, const Superseded& b) {
      SlicedTask::CountWork(1);
      return a.key < b.key;
    };
    if (!std::exchange(sorted, true)) std::sort(superseded.begin(), superseded.end(), before);
    const auto found = std::ranges::lower_bound(superseded, key, {}, &Superseded::key);
    return found != superseded.end() && found->key == key ? &found->meta : nullptr;
  }
};

// The state shared by all models.
struct TimelineState {
  TimelineState(WriteBuffer& b, const TimelineOptions& options)
      : rows(options.rows), buffer(b), cache(indexes, options.cache_bytes) {}

  const RowLimits rows;
  WriteBuffer& buffer;
  ByModel<KeyIndex> indexes;
  ValueCache cache;  // Shared, so that the busiest model can use all of it.
  Revision revision = 1;
  OpenTransaction transaction;
  std::shared_ptr<const ReadSet> pinned;
  std::uint64_t cold_loads = 0;
  std::uint64_t blocking_reads = 0;
  LifetimeGuard lifetime = {};  // Ended by Retire.
  Sweeper sweeper{buffer, lifetime, rows.sweep_part_bytes, rows.sweep_batch};
  std::function<bool()> allows_dead_rows = [] { return false; };
  std::uint64_t records_written = 0;  // Since the timeline was opened.

  // Returns the complete record. If it is not in memory, adds it to `reads->missing` and returns nullopt, or blocks on
  // the engine if `reads` is null.
  std::optional<Bytes> FindRecord(const KeyHistory& history, const Point& point, ReadSet* reads);
  // Like FindRecord, for a reader that does not need the value.
  std::optional<NewestMeta> FindMetadata(const KeyHistory& history, const Point& point, ReadSet* reads);
  Bytes ReadBlocking(RecordKey key);
};

// The state of one model.
struct KeyspaceState {
  KeyspaceState(TimelineState& t, Model m)
      : timeline(t), model(m), index(t.indexes[m]), range_counter(index, t.rows.segment_keys) {}

  TimelineState& timeline;
  const Model model;
  KeyIndex& index;
  RangeCounter range_counter;
  Revision compact_revision = 0;
  std::uint64_t size_bytes = 0;
  std::uint64_t size_in_use_bytes = 0;
  std::uint64_t live_keys = 0;
  RecordCounts counts;
  RevisionPins pins;

  static std::uint64_t SizeOf(const Point& point) { return kRecordKeySize + point.record_size; }
  // Adds a record to the index and the counters. If `history` is null, creates the key's history. Returns the history.
  KeyHistory* Add(KeyHistory* history, std::string_view key, const Point& point, const NewestMeta& meta);
  // Reports the damage and returns DATA_LOSS if a scan of [from, to] found fewer records than were written.
  Status CheckScanned(Revision from, Revision to, std::uint64_t found) const;
  // Returns whether the record survives compaction at compact_revision. At that revision itself, a record does not
  // survive if the same transaction wrote the key again.
  bool SurvivesCompaction(RecordKey key, std::string_view user_key) const {
    const KeyHistory* history = index.Find(user_key);
    return history != nullptr && history->Keeps(key, compact_revision);
  }
};

}  // namespace quorate::store
