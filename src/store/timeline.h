// Timeline: the one stream of records of a group, and the keyspaces that it makes, one for each data model. What it has
// in memory are their indexes, the recent past and hot values; records are in the engine's tables kKv and kValue.
//
// Called by coord/. Thread rule: the owner's thread. There is one stream, and not one for each model, because new
// records then lie beyond all older ones, whoever writes them (docs/dev/design/003-storage.md).
//
// Invariants:
//  1. revision() is 1 when empty and rises by one per committed transaction that made a record, of any model, and by
//  TakeRevision and LiftRevision; never otherwise, never falls.
//  2. It is the highest of: that of the last record, of the last compaction, and the one taken last. So it is found
//  again at a start: no compaction removes the last record unless it is above that record itself.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "store/key_value.h"
#include "store/keyspace.h"
#include "store/model.h"
#include "store/write_buffer.h"

namespace quorate::store {

// In kMeta: eight bytes, big-endian. That of a model that is not etcd's has the model's number behind it, one byte.
inline constexpr std::string_view kCompactRevisionKey = "compact_revision";
// In kMeta, in the same form: what TakeRevision gave last.
inline constexpr std::string_view kAllocatedRevisionKey = "taken_revision";

struct HistoryChunk {
  Revision from = 0;
  Revision covered = 0;  // every event of [from, covered] is in here
  std::vector<Event> events;
};

// How many rows are taken at once where the records are read part by part.
struct RowLimits {
  std::size_t compaction_chunk = 4'096;  // read
  std::size_t compaction_step = 256;     // judged in one turn of the loop
  std::size_t compaction_run = 32;       // removed as a range when so many in a row go
  std::size_t hash_chunk = 1'024;
};

struct TimelineOptions {
  std::uint64_t cache_bytes = std::uint64_t{1} << 40;
  RowLimits rows;
  // Called now and then while opening: records indexed so far, of how many (0 = not known).
  std::function<void(std::uint64_t records, std::uint64_t of)> progress;
};

class Timeline {
 public:
  // Rebuilds the indexes from the tables; blocks, on any thread. The buffer is loaded and empty. Until Start, on the
  // owner's thread, nothing goes on in the background.
  static Result<std::unique_ptr<Timeline>> Open(WriteBuffer& buffer, TimelineOptions options = {});
  virtual ~Timeline() = default;
  // The part of the state hash that the records read by Open add up to.
  virtual std::uint64_t loaded_hash() const = 0;

  virtual void Start() = 0;
  // The engine is given another state: whatever is being loaded or compacted ends, and nothing is loaded any more.
  virtual void Retire() = 0;

  virtual Keyspace& keyspace(Model model) = 0;
  virtual Revision revision() const = 0;

  // Completions of these also come when the timeline is gone by then, with a Status that says so. Load brings in what
  // the set misses. A record that is gone meanwhile stays out: the reader then finds out why. Keeps
  // `reads` until `done`.
  virtual void Load(std::shared_ptr<ReadSet> reads, std::function<void(Status)> done) = 0;
  // Every read finds what is in here, until the next call. Null: nothing is pinned.
  virtual void Pin(std::shared_ptr<const ReadSet> reads) = 0;

  // One transaction at a time, inside one Apply, over all keyspaces. Reads between Begin and Commit see its writes (and
  // Range at revision 0 does).
  virtual void Begin() = 0;
  virtual bool has_writes() const = 0;  // whether the open transaction made a record
  // Returns its events in sub-revision order (empty: no revision was taken). The records are in the buffer then.
  virtual std::vector<Event> Commit() = 0;
  // The next revision, without a record: a number that is ordered with all writes and leaves nothing to compact. Inside
  // an Apply, outside a transaction.
  Revision AllocateRevision() { return AllocateRevisionAtLeast(0); }
  // The same, but no lower than `least`.
  virtual Revision AllocateRevisionAtLeast(Revision min_revision) = 0;

  // Events of `model` in revisions [from, to], ascending, whole revisions; stops after the first one at which at least
  // max_events were looked at, of whatever model. Returns the last revision covered (from - 1 if from > to). REQUIRES
  // the model's compact_revision() <= from (etcd: reading at it is allowed) and to <= revision(). Blocks where it is
  // not HistoryInMemory(from).
  virtual Revision History(Model model, Revision from, Revision to, std::size_t max_events,
                           const std::function<void(const Event&)>& visit) const = 0;
  virtual bool HistoryInMemory(Revision from) const = 0;
  // The same, from the engine; REQUIRES it not to be in memory. Covers no more than what is not.
  virtual void LoadHistory(Model model, Revision from, Revision to, std::size_t max_events, std::size_t max_bytes,
                           std::function<void(Result<HistoryChunk>)> done) = 0;

  virtual void set_cache_bytes(std::uint64_t bytes) = 0;
};

}  // namespace quorate::store
