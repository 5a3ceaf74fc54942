// What Timeline, its keyspaces and their background work (compaction, hash) share. Internal to store/.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/key_index.h"
#include "store/keyspace.h"
#include "store/record_counts.h"
#include "store/timeline.h"
#include "store/value_cache.h"
#include "store/write_buffer.h"

namespace quorate::store {

Event EventOf(Record record);

// A revision in a row of kMeta, and its copy in memory, which is 0 while there is no row.
Status LoadRevision(const EngineView& view, std::string_view key, Revision* cached);
void SaveRevision(WriteBuffer& buffer, std::string key, Revision revision, Revision* cached);

// The open transaction, if there is one: what it wrote to all keyspaces.
struct OpenTransaction {
  struct Superseded {
    RecordKey key;
    NewestMeta meta;
  };

  bool open = false;
  std::vector<Event> events;
  std::vector<Superseded> superseded;  // in the order of its writes until it is first searched
  bool sorted = true;

  void Supersede(const KeyHistory& history) {
    superseded.push_back({history.newest().key(), history.meta()});
    sorted = false;
  }
  // Of a record that was a key's newest when the transaction began.
  const NewestMeta* MetaOf(RecordKey key) {
    if (superseded.empty()) return nullptr;
    const auto before = [](const Superseded& a, const Superseded& b) { return a.key < b.key; };
    if (!std::exchange(sorted, true)) std::sort(superseded.begin(), superseded.end(), before);
    const auto found = std::lower_bound(superseded.begin(), superseded.end(), Superseded{key, {}}, before);
    return found != superseded.end() && found->key == key ? &found->meta : nullptr;
  }
};

// What belongs to the timeline.
struct TimelineState {
  TimelineState(WriteBuffer& b, const TimelineOptions& options)
      : rows(options.rows), buffer(b), cache(indexes, options.cache_bytes) {}

  const RowLimits rows;
  WriteBuffer& buffer;
  ByModel<KeyIndex> indexes;
  ValueCache cache;  // one for all, so that it goes to whoever reads
  Revision revision = 1;
  OpenTransaction transaction;
  std::shared_ptr<const ReadSet> pinned;
  std::uint64_t cold_loads = 0;
  std::uint64_t blocking_reads = 0;
  std::shared_ptr<const bool> alive = std::make_shared<const bool>(true);  // callbacks look at it

  // The record in one piece. Nothing: `reads` has it among the missing now.
  std::optional<Bytes> FindRecord(const KeyHistory& history, const Point& point, ReadSet* reads);
  Bytes ReadBlocking(RecordKey key);  // blocks
};

// What belongs to one model.
struct KeyspaceState {
  KeyspaceState(TimelineState& t, Model m) : timeline(t), model(m), index(t.indexes[m]) {}

  TimelineState& timeline;
  const Model model;
  KeyIndex& index;
  Revision compact_revision = 0;
  std::uint64_t size_bytes = 0;
  std::uint64_t size_in_use_bytes = 0;
  std::uint64_t live_keys = 0;
  RecordCounts counts;

  static std::uint64_t SizeOf(const Point& point) { return kRecordKeySize + point.record_size; }
  // Takes a record in: into `history`, or as a new key's first when that is null.
  KeyHistory* Add(KeyHistory* history, std::string_view key, const Point& point, const NewestMeta& meta);
  // Reports the damage and returns DATA_LOSS if a scan of [from, to] found fewer records than were written.
  Status CheckScanned(Revision from, Revision to, std::uint64_t found) const;
  // Whether compaction so far keeps it: of a revision that was compacted, a transaction's first word on a key may not
  // be.
  bool SurvivesCompaction(RecordKey key, std::string_view user_key) const {
    const KeyHistory* history = index.Find(user_key);
    return history != nullptr && history->Keeps(key, compact_revision);
  }
};

}  // namespace quorate::store
