// Timeline is the record stream of one group, together with the keyspaces built from it, one per data model. It keeps
// the key indexes, recent records and frequently read values in memory. The records are stored in the engine's tables
// kKv and kValue. Not thread-safe: use it on the engine's executor.
//
// All models share one stream so that a new record always sorts after all older ones, whichever model writes it
// (docs/dev/design/003-storage.md).
//
// Invariants:
// 1. revision() starts at 1 and never decreases. It increases by one for each committed transaction that wrote a
//    record, and otherwise only through AllocateRevision and AllocateRevisionAtLeast.
// 2. revision() is the maximum of the last record's revision, the compact revisions and the last allocated revision.
//    Open can therefore recover it: compaction removes the last record only if the compact revision is higher.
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

class Sweeper;

// The kMeta key of the compact revision, which is stored as eight big-endian bytes. For models other than etcd, one
// byte with the model's number is appended to the key.
inline constexpr std::string_view kCompactRevisionKey = "compact_revision";
// The kMeta key of the last revision that AllocateRevision returned, stored in the same format.
inline constexpr std::string_view kAllocatedRevisionKey = "taken_revision";

struct HistoryChunk {
  Revision from = 0;
  Revision covered = 0;  // `events` holds every event in [from, covered].
  std::vector<Event> events;
};

// Some of the events of one revision, which may have millions. See Timeline::LoadRevisionPart.
struct RevisionPart {
  Revision revision = 0;
  std::uint32_t next_sub = 0;      // Where the next part begins.
  std::uint64_t records_left = 0;  // Of the revision, after this part.
  std::uint64_t records_read = 0;  // By this part and those before it.
  bool is_last = false;
  std::vector<Event> events = {};
};

// Batch sizes, in rows, for scans of the records and keys.
struct RowLimits {
  std::size_t compaction_chunk = 32'768;  // Rows per read.
  std::size_t compaction_step = 1'024;    // Rows examined per turn of the event loop, if nothing is written.
  std::size_t compaction_run = 32;        // This many consecutive obsolete rows are deleted as a range.
  std::size_t hash_chunk = 1'024;
  std::size_t segment_keys = 2'048;           // The most keys in a segment of RangeCounter.
  std::size_t sweep_batch = 262'144;          // Dead records whose rows one batch deletes.
  std::uint64_t sweep_part_bytes = 32 << 20;  // See store/sweeper.h.
  std::size_t range_step = 512;               // Index entries in one step of RangePlanner.
  std::size_t revision_events = 4'096;        // A revision with more records is large: its events are read in parts.
};

struct TimelineOptions {
  std::uint64_t cache_bytes = std::uint64_t{1} << 40;
  RowLimits rows;
  // Called periodically during Open with the number of records indexed so far and the total (zero if unknown).
  std::function<void(std::uint64_t records, std::uint64_t of)> progress;
};

class Timeline {
 public:
  // Rebuilds the indexes from the tables. Blocks, and may run on any thread. REQUIRES: `buffer` is loaded and empty.
  static Result<std::unique_ptr<Timeline>> Open(WriteBuffer& buffer, TimelineOptions options = {});
  virtual ~Timeline() = default;
  // Returns the contribution of the records read by Open to the state hash.
  virtual std::uint64_t loaded_hash() const = 0;

  // Starts background compaction. Call it on the engine's executor.
  virtual void Start() = 0;
  // Lets compaction leave dead rows on the disk while `is_allowed` returns true (store/dead_lists.h). By default it
  // deletes all rows at once.
  virtual void AllowDeadRows(std::function<bool()> is_allowed) = 0;
  virtual Sweeper& sweeper() = 0;
  // Stops loads and compaction, because a snapshot is about to replace the engine's state.
  virtual void Retire() = 0;

  virtual Keyspace& keyspace(Model model) = 0;
  virtual Revision revision() const = 0;

  // Reads the records in `reads->missing` from the engine, and keeps `reads` alive until `done` runs. A record that was
  // removed in the meantime is skipped; the repeated read discovers why. If the timeline was retired or destroyed,
  // `done` still runs, with UNAVAILABLE.
  virtual void Load(std::shared_ptr<ReadSet> reads, std::function<void(Status)> done) = 0;
  // Makes the records in `reads` available to every read, until the next call. Null unpins them.
  virtual void Pin(std::shared_ptr<const ReadSet> reads) = 0;

  // Opens a transaction over all keyspaces. Only one may be open at a time, and it must end within the same Apply.
  // Reads of the latest revision see its writes.
  virtual void Begin() = 0;
  virtual bool has_writes() const = 0;  // True if the open transaction has written a record.
  // Closes the transaction and returns its events in sub-revision order. Its records are then in the write buffer. A
  // transaction without writes does not consume a revision. For a large revision, no events are returned.
  virtual std::vector<Event> Commit() = 0;
  // Consumes the next revision without writing a record. The number is ordered with all writes and leaves nothing to
  // compact. Call it inside an Apply but outside a transaction.
  Revision AllocateRevision() { return AllocateRevisionAtLeast(0); }
  // Like AllocateRevision, but returns at least `min_revision`.
  virtual Revision AllocateRevisionAtLeast(Revision min_revision) = 0;

  // Visits the events of `model` in revisions [from, to], in order. Stops at the first revision boundary after it has
  // examined `max_events` records of any model. Returns the last revision covered, or from - 1 if from > to. Blocks
  // unless HistoryInMemory(from). REQUIRES: the model's compact_revision() <= from, and to <= revision().
  virtual Revision History(Model model, Revision from, Revision to, std::size_t max_events,
                           const std::function<void(const Event&)>& visit) const = 0;
  virtual bool HistoryInMemory(Revision from) const = 0;
  // Like History, but reads asynchronously from the engine, and covers only revisions that are not in memory. `done`
  // runs as for Load. REQUIRES: !HistoryInMemory(from).
  virtual void LoadHistory(Model model, Revision from, Revision to, std::size_t max_events, std::size_t max_bytes,
                           std::function<void(Result<HistoryChunk>)> done) = 0;

  // Returns the last revision up to which the history from `from` on has at most RowLimits::revision_events records
  // of `model`. If the result is below `from`, that revision is large.
  virtual Revision EndOfSmallHistory(Model model, Revision from) const = 0;
  // Reads the events of `model` that follow the part `previous`, from memory or from the engine. For the first part,
  // set only its revision. `done` runs as for Load. The events are invalid if the revision is compacted by then.
  virtual void LoadRevisionPart(Model model, const RevisionPart& previous, std::size_t max_events,
                                std::size_t max_bytes, std::function<void(Result<RevisionPart>)> done) = 0;

  virtual env::Executor& executor() const = 0;
  // Drops the reference on another thread, because freeing a million small objects takes too long for this one.
  virtual void FreeLater(std::shared_ptr<const void> garbage) = 0;

  virtual void set_cache_bytes(std::uint64_t bytes) = 0;
};

}  // namespace quorate::store
