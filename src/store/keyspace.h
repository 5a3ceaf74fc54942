// Keyspace is the multi-version key-value store of one data model. Revisions, tombstones and compaction behave as in
// etcd. A Timeline (store/timeline.h) has one Keyspace per model, so equal keys in two models are unrelated. Not
// thread-safe: use it on the engine's executor.
//
// The metadata of each key's newest record is always in memory; values and model data may be only on disk. A read that
// is given a ReadSet never blocks. It adds the records that it lacks to ReadSet::missing, and its result is then
// invalid: the caller runs Timeline::Load and repeats the read. A read without a ReadSet blocks on the engine, which is
// meant for tests, tools and the simulator's checkers. Every read also finds the records given to Timeline::Pin.
//
// Range, ChangedSince, SizeOf and the deletions may suspend a SlicedTask. Only Range and ReadAhead allow for changes of
// the keyspace meanwhile, and only with a LongRead.
//
// Invariants:
// 1. A read at revision r, where compact_revision() <= r <= revision(), returns the same result until r is compacted.
// 2. Compaction at c keeps all records above c, and each key's newest record at or below c unless that is a tombstone
//    below c. It does not touch other models. Readers see the effect immediately; Compactor removes the records later,
//    in the background.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "store/key_value.h"
#include "store/model.h"
#include "store/record.h"

namespace quorate::store {

// What a record says besides its key, its value and its revision. All fields of a tombstone are zero.
struct NewestMeta {
  Revision create = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
};

// LongRead is the owner of a read that runs in a SlicedTask, at a pinned revision, while the keyspace goes on changing.
// Once a method has returned false, the read must end without touching the keyspace again, and its result is invalid.
class LongRead {
 public:
  virtual ~LongRead() = default;

  // Checks that the revision is still readable, and reserves `working_bytes` for the read.
  virtual bool MayContinue(std::uint64_t working_bytes) = 0;
  // Suspends the task until the missing records are loaded.
  virtual bool LoadMissing() = 0;
};

// ReadSet holds the records that a read needs from disk. It belongs to one reader, and may serve reads of several
// models.
struct ReadSet {
  std::vector<RecordKey> missing;
  // How many of the missing records are needed without their values. If all are, Timeline::Load fills `metadata`.
  std::size_t missing_metadata = 0;
  absl::btree_map<RecordKey, Bytes> loaded;
  absl::btree_map<RecordKey, NewestMeta> metadata;
  std::uint64_t loaded_bytes = 0;
  // If true, records found in the cache are also added to `loaded`, because the transaction that reads them later may
  // evict them first.
  bool retain_cache_hits = false;
  std::shared_ptr<const ReadSet> read_ahead;  // Further records that were loaded for this reader.
  LongRead* long_read = nullptr;              // If set, a range loads what it lacks, and leaves nothing missing.

  const Bytes* Find(RecordKey key) const {
    const auto found = loaded.find(key);
    if (found != loaded.end()) return &found->second;
    return read_ahead == nullptr ? nullptr : read_ahead->Find(key);
  }

  const NewestMeta* FindMetadata(RecordKey key) const {
    const auto found = metadata.find(key);
    if (found != metadata.end()) return &found->second;
    return read_ahead == nullptr ? nullptr : read_ahead->FindMetadata(key);
  }

  void ClearMissing() {
    missing.clear();
    missing_metadata = 0;
  }
};

// ReadBudget limits the total bytes that a series of reads may return. Once a charge fails, all later charges fail.
struct ReadBudget {
  std::uint64_t remaining = 0;
  bool exceeded = false;
  // If true, a range is also charged for the keys that its order or its filter leaves out. A command's budget must
  // count them, because it decides what apply returns.
  bool counts_scanned_keys = true;
  // The index entries that the reads may still visit. A read that needs more sets `is_long`, and its result is invalid.
  std::uint64_t visits_left = UINT64_MAX;
  bool is_long = false;
  std::uint64_t memory_bytes = 0;  // What the results so far take in memory, together with their encoding.

  bool TryConsume(std::uint64_t bytes) {
    exceeded = exceeded || bytes > remaining;
    if (!exceeded) remaining -= bytes;
    return !exceeded;
  }

  bool TryVisit(std::uint64_t visits) {
    is_long = is_long || visits > visits_left;
    if (!is_long) visits_left -= visits;
    return !is_long;
  }
};

// How much of a record is needed, from the cheapest to the most expensive.
enum class RecordPart : std::uint8_t { kModRevision, kMetadata, kValue };

enum class SortBy : std::uint8_t { kKey, kVersion, kCreate, kMod, kValue };

struct KeyFilter {
  RecordPart reads = RecordPart::kModRevision;
  std::function<bool(const KeyValue&)> accepts;  // Its argument has no key, and no more than `reads` names.
};

struct RangeOptions {
  Revision revision = 0;   // Zero means latest. Otherwise it must be pinned, or in [compact_revision(), revision()].
  std::int64_t limit = 0;  // Zero means no limit. It applies after the filter and the order.
  bool keys_only = false;  // Omits values and model data.
  bool count_only = false;
  bool sizes_only = false;        // For etcd's model: the size of each value takes the place of the value.
  ReadBudget* budget = nullptr;   // Null means no limit. If the budget is exceeded, only the count is valid.
  SortBy sort_by = SortBy::kKey;  // Keys that are equal in this respect come in ascending order, in both directions.
  bool descending = false;
  std::int64_t scan_limit = 0;  // If not zero, only the first so many keys of the range are considered.
  const KeyFilter* filter = nullptr;
};

struct RangeResult {
  std::vector<KeyValue> kvs;
  std::int64_t count = 0;  // The number of keys in the range at that revision, whatever the filter and the limits.
  bool more = false;       // The limit has left out a key.
};

// Whether a size may be too low if its range has many keys. That bounds the time to compute it.
enum class SizePrecision : std::uint8_t { kExact, kLowerBound };
inline constexpr std::size_t kLowerBoundEntriesMax = 16'384;  // A lower bound counts only this many keys of a range.

struct KeyspaceStats {
  std::uint64_t keys = 0;  // Keys with retained history, including deleted keys.
  std::uint64_t live_keys = 0;
  std::uint64_t puts = 0;               // Since the keyspace was opened.
  std::uint64_t deletes = 0;            // Since the keyspace was opened.
  std::uint64_t put_bytes = 0;          // Of keys and values, since the keyspace was opened.
  std::uint64_t records_compacted = 0;  // Since the keyspace was opened.
  std::uint64_t pins_added = 0;         // Since the keyspace was opened.
  std::uint64_t pins = 0;
  std::uint64_t compaction_backlog = 0;  // Compacted revisions whose records are not yet removed.
  // The remaining fields cover the whole timeline.
  std::uint64_t dead_bytes = 0;  // Of removed records whose rows are still on the disk.
  std::uint64_t index_bytes = 0;
  std::uint64_t cache_bytes = 0;
  std::uint64_t cold_loads = 0;      // Asynchronous loads from the engine.
  std::uint64_t blocking_reads = 0;  // Records read from the engine by reads without a ReadSet.
};

// Receives a key, the bytes that it counts toward the quota, and how many of those are history. Returning false stops
// the scan.
using SizeVisitor = std::function<bool(std::string_view key, std::uint64_t bytes, std::uint64_t history_bytes)>;

// Ranges are [key, end). An empty `end` selects only `key`, and "\0" selects every key >= `key`.
class Keyspace {
 public:
  virtual ~Keyspace() = default;

  virtual Revision revision() const = 0;          // The timeline's revision.
  virtual Revision compact_revision() const = 0;  // The oldest readable revision. Zero if never compacted.
  virtual std::optional<KeyValue> Get(std::string_view key, Revision at = 0, ReadSet* reads = nullptr) const = 0;
  virtual RangeResult Range(std::string_view key, std::string_view end, const RangeOptions& options,
                            ReadSet* reads = nullptr) const = 0;
  // Loads into `reads` what Range would read for the first keys of the range, up to about `bytes_max` of memory.
  // Returns the key after them, or an empty string if that was the whole range. REQUIRES: `reads->long_read` is set,
  // and the order is that of the keys.
  virtual std::string ReadAhead(std::string_view key, std::string_view end, const RangeOptions& options,
                                std::uint64_t bytes_max, ReadSet* reads) const = 0;
  // Returns whether `key` is live. Exists and GetMeta never read from disk.
  virtual bool Exists(std::string_view key) const = 0;
  virtual std::optional<KeyValue> GetMeta(std::string_view key) const = 0;  // Omits the value and model data.
  // Returns whether a key in the range was written or deleted after `since`. Also returns true if compaction may have
  // removed such a deletion. The result does not depend on the progress of background removal.
  virtual bool ChangedSince(std::string_view key, std::string_view end, Revision since) const = 0;
  // Returns the total size of the records that a read of the range at `at` would load.
  virtual std::uint64_t SizeOf(std::string_view key, std::string_view end, Revision at = 0, std::int64_t limit = 0,
                               SizePrecision precision = SizePrecision::kExact) const = 0;
  // Returns the number of keys in the range that have history, without visiting them. It differs between replicas.
  virtual std::size_t CountIndexEntries(std::string_view key, std::string_view end) const = 0;
  // Splits a range into chunks. Returns the first key after a chunk of at most `max_keys` keys and about `max_bytes`
  // bytes at revision `at`, or an empty string if the whole range fits.
  virtual std::string FindChunkEnd(std::string_view key, std::string_view end, std::size_t max_keys,
                                   std::uint64_t max_bytes, Revision at = 0) const = 0;
  // Like FindChunkEnd, for a chunk whose keys can be counted at `at` in about the time of visiting `max_keys` keys. The
  // result differs between replicas, so apply must not use it.
  virtual std::string FindCountChunkEnd(std::string_view key, std::string_view end, Revision at,
                                        std::size_t max_keys) const = 0;
  // Visits the keys from `first` on, including deleted keys that have history. Never reads from disk.
  virtual void VisitSizes(std::string_view first, const SizeVisitor& visit) const = 0;
  // Returns the newest `limit` versions of a key that compaction has left, newest first. It reads only the index.
  virtual std::vector<KeyVersion> VersionsOf(std::string_view key, std::size_t limit) const = 0;

  // Prefetches into the CPU cache the memory that puts of these keys will touch. This is only a hint.
  virtual void PrefetchForPuts(std::span<const std::string_view> keys) const = 0;
  // Put and Delete REQUIRE an open transaction on the timeline. `model_data` is stored with the record for the model's
  // own use, and must be empty for etcd.
  virtual void Put(std::string_view key, Bytes value, std::int64_t lease, std::string_view model_data = {}) = 0;
  virtual bool Delete(std::string_view key, std::string_view model_data = {}) = 0;  // False if the key is not live.
  // Deletes the live keys of a range in ascending order, and calls `on_deleted` for each. Returns their number.
  virtual std::int64_t DeleteRange(std::string_view key, std::string_view end,
                                   const std::function<void(std::string_view key)>& on_deleted) = 0;

  // Records the new compact revision, in memory and in the tables. The records are removed later. REQUIRES:
  // compact_revision() < at <= revision(), and no open transaction.
  virtual void Compact(Revision at) = 0;
  // Keeps `at` readable for `owner` across later compactions (store/revision_pins.h). Call it before each read. Returns
  // false if `at` is not readable, as after the loss of the pin.
  virtual bool PinRevision(const std::shared_ptr<const void>& owner, Revision at) = 0;
  // Returns whether size_bytes() still counts records that a compaction at `at` or below has removed for readers. It
  // ignores the records that a pin keeps.
  virtual bool IsRemoving(Revision at) const = 0;
  virtual void DropCompactedPins() = 0;  // Lets the removal of all compacted records proceed.

  // Returns a CRC-32C over this model's rows of kKv, up to revision `at`, that compaction at compact_revision() keeps.
  // The rows include the checksums of large values. The result does not depend on the progress of background removal.
  // Blocks.
  virtual std::uint32_t Hash(Revision at) const = 0;
  struct HashResult {
    std::uint32_t hash = 0;
    Revision compact_revision = 0;
  };
  // Like Hash, but reads in chunks on the engine's read pool. `done` receives nullopt if `at` was compacted in the
  // meantime.
  virtual void StartHash(Revision at, std::function<void(Result<std::optional<HashResult>>)> done) = 0;

  virtual std::uint64_t size_bytes() const = 0;         // All retained history. Shrinks as background removal proceeds.
  virtual std::uint64_t size_in_use_bytes() const = 0;  // The newest records of live keys.
  virtual KeyspaceStats stats() const = 0;
};

}  // namespace quorate::store
