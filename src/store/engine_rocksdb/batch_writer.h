// BatchWriter owns the one thread that modifies a RocksStore's rows, and tracks the stored state of each group. Jobs of
// one group complete in the order in which they were added. group_rows.h explains the incarnations of a group's rows.
//
// Small batches of different groups that are queued together share one ingestion, and mostly its files too. A large
// batch gets an ingestion of its own, and so does every batch of the system group.
//
// Except for Load, methods may be called from any thread. A job's callbacks run on the writer thread.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <vector>

#include "store/engine_rocksdb/rocks_files.h"
#include "store/engine_rocksdb/work_pool.h"

namespace quorate::store {

class IncomingFiles;

class BatchWriter {
 public:
  struct Job {
    enum class Kind : std::uint8_t {
      kBatch,          // Writes to the current incarnation.
      kInstallRows,    // Writes snapshot rows to the next incarnation.
      kFinishInstall,  // Writes the last rows of the next incarnation and makes it current.
      kAbortInstall,   // Deletes the next incarnation.
      kSweep,          // Deletes earlier incarnations.
      kDrop,           // Deletes all rows of the group.
    };
    Kind kind = Kind::kBatch;
    GroupId group;
    std::function<EngineBatch()> build = nullptr;  // Only for the first three kinds.
    std::function<void(Status)> done = nullptr;
  };

  explicit BatchWriter(RocksFiles& files);

  // Reads each group's state, and deletes the rows of incarnations that are not current. Blocks. Call it before the
  // first job.
  Status Load();
  void Add(Job job);
  // Blocks until the group has no unfinished jobs, and returns its state. Returns UNAVAILABLE if that takes more than
  // ten seconds. A kSweep job does not count, because it changes neither the state nor the current rows.
  Result<GroupState> AwaitIdle(GroupId group);

  std::vector<GroupId> groups() const;
  std::uint64_t disk_bytes(GroupId group) const;
  EngineStats stats() const;  // Excludes read statistics.

 private:
  struct ActiveJob {
    Job job;
    GroupState state;
    EngineBatch batch;
  };

  std::vector<ActiveJob> TakeJobs();
  void Run();
  static void WriteRows(const ActiveJob& active, IncomingFiles& files);
  void Ingest(std::vector<ActiveJob> jobs);
  Status Clean(const ActiveJob& active);
  Status CleanAbortedInstall(const ActiveJob& active);
  void UpdateGroupState(const ActiveJob& active);
  void UpdateGroupSize(GroupId group);
  void Finish(ActiveJob active, const Status& status);

  RocksFiles& files_;
  // Groups that may still have rows of an aborted install. Their next install uses the same incarnation, so it must
  // remove those rows first. Only the writer thread uses this.
  std::set<GroupId> aborted_installs_;
  // Guards the members below. Only the writer thread modifies group_states_, so that thread may read it without the
  // lock.
  mutable std::mutex mutex_;
  std::condition_variable finished_;
  std::deque<Job> jobs_;
  std::multiset<GroupId> unfinished_;
  std::map<GroupId, GroupState> group_states_;  // Only groups that have rows.
  EngineStats stats_;
  WorkPool thread_;  // Declared last so that it is destroyed first.
};

}  // namespace quorate::store
