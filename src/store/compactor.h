// Compactor removes the records that compaction of revisions does not keep, in steps between the requests.
//
// Each keyspace has one. Not thread-safe: use it on the engine's executor. Reads do not depend on its progress, because
// they look only at what every compaction so far keeps.
//
// One pass scans the rows of [the compaction before, at]. Only a key with a record in that range can have something to
// drop, because every other key was left with its newest record. The key's older records are not read: the index knows
// their hashes. Records are removed in ascending order, and those from before the range no later than their successors.
// So a crash never leaves a key whose newest record is a wrong one, and the next incarnation repeats the pass
// (LocalState::compacted).
//
// A long run of removed rows is deleted as one range. A record that is kept ends a run, and so does one of another
// model. The other rows go into dead lists (store/dead_lists.h), or are deleted one by one where that is not allowed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "store/timeline_state.h"

namespace quorate::store {

class Compactor {
 public:
  static constexpr std::uint64_t kPauseNs = 2'000'000;  // Between two steps, so that requests are served meanwhile.

  explicit Compactor(KeyspaceState& parts) : parts_(parts), timeline_(parts.timeline) {}

  // Something is to be done, or may be.
  void Wake();
  Revision behind() const;
  bool IsRemoving(Revision at) const;  // See Keyspace.
  std::uint64_t records_removed() const { return records_removed_; }

 private:
  struct Row {
    DeadRecord record;
    bool is_own = false;  // The other fields are set only for a record of this model.
    std::uint64_t hash = 0;
    std::string user_key;
  };
  struct Chunk {
    std::vector<Row> rows;
    Revision last = 0;  // The chunk has all rows up to this revision.
  };
  struct Step;

  static Status ReadRows(const EngineView& view, Model model, Revision first, std::size_t rows_max, Chunk* chunk);

  void BeginPass();
  void ReadChunk();
  void RunStep(std::shared_ptr<const Chunk> chunk, std::size_t from);
  std::size_t TakeStepRows();
  void Prefetch(std::span<const Row> rows) const;
  bool Prune(const Row& row, Step* step);
  void Take(const Row& row, Step* step);
  void Remove(const Step& step);
  void EndPass();
  void Retry(std::function<void()> what);

  KeyspaceState& parts_;
  TimelineState& timeline_;
  bool running_ = false;
  Revision first_ = 0;  // the pass covers the records of [first_, at_]
  Revision at_ = 0;
  Revision next_ = 0;                  // not yet read
  std::uint64_t written_at_step_ = 0;  // TimelineState::records_written at the last step.
  std::uint64_t owed_rows_ = 0;        // The steps so far should have examined this many more, to keep pace.
  std::uint64_t records_removed_ = 0;
};

}  // namespace quorate::store
