// Keyspace: the keys of one data model with their versions. A Timeline (store/timeline.h) has one for each model.
//
// Called by coord/. Thread rule: the owner's thread. Semantics are etcd's (docs: revisions, generations, tombstones,
// compaction). One key in two models is two keys.
//
// Reading. Everything about a newest record but its value and the model's own bytes is in memory. A read that is given
// a ReadSet never blocks: it notes there what it misses, and its result then means nothing; the reader lets
// Timeline::Load bring that in, and reads again. Without one it reads from the engine at once, and blocks: for tests,
// tools and the simulator's checkers. What Timeline::Pin pinned is found by every read.
//
// Invariants:
//  1. A read at r (compact_revision() <= r <= revision()) gives the same answer until r is compacted.
//  2. Compaction at c keeps, for every key, its newest record <= c unless that is a tombstone below c, and everything
//  above c; other models' records it leaves alone. It takes effect for readers at once; the records are removed later,
//  in the background, by Compactor.
#pragma once

#include <cstdint>
#include <functional>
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

// What a read needs besides what is in memory. Local to one reader; may serve reads of several models.
struct ReadSet {
  std::vector<RecordKey> missing;
  absl::btree_map<RecordKey, Bytes> loaded;
  std::uint64_t loaded_bytes = 0;
  bool retain_cache_hits =
      false;  // also what the cache has: the transaction that reads it later may push it out before

  const Bytes* Find(RecordKey key) const {
    const auto found = loaded.find(key);
    return found == loaded.end() ? nullptr : &found->second;
  }
};

// How many bytes of records reads may still bring together. One that finds too little left takes nothing more.
struct ReadBudget {
  std::uint64_t remaining = 0;
  bool exceeded = false;

  bool TryConsume(std::uint64_t bytes) {
    exceeded = exceeded || bytes > remaining;
    if (!exceeded) remaining -= bytes;
    return !exceeded;
  }
};

struct RangeOptions {
  Revision revision = 0;   // 0 = latest; REQUIRES compact_revision() <= it <= revision() otherwise
  std::int64_t limit = 0;  // 0 = none; count covers all all the same
  bool keys_only = false;  // and without the model's own
  bool count_only = false;
  ReadBudget* budget = nullptr;  // null: no bound. The result means nothing once it is exceeded
};
struct RangeResult {
  std::vector<KeyValue> kvs;  // ascending by key
  std::int64_t count = 0;     // of all keys in the range at that revision
};

struct KeyspaceStats {
  std::uint64_t keys = 0;                // with retained history, deleted ones too
  std::uint64_t live_keys = 0;           // that are not deleted
  std::uint64_t puts = 0;                // keys written since it was opened
  std::uint64_t deletes = 0;             // and deleted
  std::uint64_t compaction_backlog = 0;  // revisions whose compaction is not done physically
  // Of the whole timeline:
  std::uint64_t index_bytes = 0;
  std::uint64_t cache_bytes = 0;
  std::uint64_t cold_loads = 0;      // ReadSets that were loaded
  std::uint64_t blocking_reads = 0;  // single records read by a reader that did not bring a ReadSet
};

// [key, end): end empty = the single key; "\0" = every key >= key.
class Keyspace {
 public:
  virtual ~Keyspace() = default;

  virtual Revision revision() const = 0;          // the timeline's
  virtual Revision compact_revision() const = 0;  // reads below it are refused; 0 = never compacted
  virtual std::optional<KeyValue> Get(std::string_view key, Revision at = 0, ReadSet* reads = nullptr) const = 0;
  virtual RangeResult Range(std::string_view key, std::string_view end, const RangeOptions& options,
                            ReadSet* reads = nullptr) const = 0;
  // Of a live key; nothing of it is ever cold.
  virtual bool Exists(std::string_view key) const = 0;
  virtual std::optional<KeyValue> GetMeta(std::string_view key) const = 0;  // without the value and the model's own
  // Whether a key of the range was written or deleted after `since`, or may have been: compaction takes tombstones.
  // Independent of how far the removal is.
  virtual bool ChangedSince(std::string_view key, std::string_view end, Revision since) const = 0;
  // Bytes of the records that a read of the range at `at` would bring into memory.
  virtual std::uint64_t SizeOf(std::string_view key, std::string_view end, Revision at = 0,
                               std::int64_t limit = 0) const = 0;
  // Where a read of the range may stop so as to look at no more than so many keys and about so many bytes: the first
  // key that is left for later. Empty: nothing is.
  virtual std::string FindChunkEnd(std::string_view key, std::string_view end, std::size_t max_keys,
                                   std::uint64_t max_bytes) const = 0;

  // A hint: fetches what puts of these keys will touch into the processor's cache.
  virtual void PrefetchForPuts(std::span<const std::string_view> keys) const = 0;
  // Both REQUIRE a transaction of the timeline to be open. `own` is the model's, and stays empty for etcd's.
  virtual void Put(std::string_view key, Bytes value, std::int64_t lease, std::string_view model_data = {}) = 0;
  virtual bool Delete(std::string_view key, std::string_view model_data = {}) = 0;  // false: there is none

  // REQUIRES compact_revision() < at <= revision(). Only says so, to the tables too; the work is done later.
  virtual void Compact(Revision at) = 0;

  // CRC-32C over the rows of kKv (which name the values' checksums) that compaction at compact_revision() keeps, up to
  // `at`. Independent of how far the removal is.
  virtual std::uint32_t Hash(Revision at) const = 0;  // blocks
  struct HashResult {
    std::uint32_t hash = 0;
    Revision compact_revision = 0;
  };
  // In pieces, in the pool. Nothing: `at` was compacted meanwhile.
  virtual void StartHash(Revision at, std::function<void(Result<std::optional<HashResult>>)> done) = 0;

  virtual std::uint64_t size_bytes() const = 0;         // retained history; depends on how far the removal is
  virtual std::uint64_t size_in_use_bytes() const = 0;  // live keys
  virtual KeyspaceStats stats() const = 0;
};

}  // namespace quorate::store
