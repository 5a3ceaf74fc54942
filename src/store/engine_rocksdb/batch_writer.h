// BatchWriter: the one thread that changes a RocksStore's rows, and what it knows of each group's.
//
// Small batches of groups that wait together share one file and one ingestion. A large one gets narrow files of its own
// (rocks_engine.h says why), and so does each of group 1, whose rows lie below all others.
//
// Used by RocksStore and its engines. Thread rule: any thread, but for Load; a job's functions run on the writer's.
// Invariant: the jobs of one group are done in the order in which they came.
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
      kBatch,          // into the incarnation in use
      kInstallRows,    // into the next one
      kFinishInstall,  // the last rows of the next one, which is in use from then on
      kAbortInstall,   // the next one goes
      kSweep,          // the former ones go
      kDrop,           // all go
    };
    Kind kind = Kind::kBatch;
    GroupId group;
    std::function<EngineBatch()> build = nullptr;  // of the first three
    std::function<void(Status)> done = nullptr;
  };

  explicit BatchWriter(RocksFiles& files);

  // Learns where the groups stand, and removes rows that are nobody's. Blocks; before the first job.
  Status Load();
  void Add(Job job);
  // Where the group stands once its jobs are done. Blocks while it has any.
  Result<GroupState> AwaitIdle(GroupId group);

  std::vector<GroupId> groups() const;
  std::uint64_t disk_bytes(GroupId group) const;
  EngineStats stats() const;  // but for what is read

 private:
  struct ActiveJob {
    Job job;
    GroupState state;
    EngineBatch batch;
  };

  std::vector<ActiveJob> TakeJobs();
  void Run();
  static void WriteRows(const ActiveJob& active, IncomingFiles& files);
  void Ingest(std::vector<ActiveJob> jobs, bool narrow);
  Status Clean(const ActiveJob& active);
  void UpdateGroupState(const ActiveJob& active);
  void UpdateGroupSize(GroupId group);
  void Finish(ActiveJob active, const Status& status);

  RocksFiles& files_;
  mutable std::mutex mutex_;  // guards what follows; the writer's thread alone changes places_, and reads it without
  std::condition_variable finished_;
  std::deque<Job> jobs_;
  std::multiset<GroupId> unfinished_;
  std::map<GroupId, GroupState> group_states_;  // of those with rows
  EngineStats stats_;
  WorkPool thread_;  // last: it ends first
};

}  // namespace quorate::store
