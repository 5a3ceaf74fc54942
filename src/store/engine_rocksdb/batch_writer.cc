#include "store/engine_rocksdb/batch_writer.h"

#include <pthread.h>
#include <rocksdb/iostats_context.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "store/engine_rocksdb/incoming_files.h"

namespace quorate::store {
namespace {

using JobKind = BatchWriter::Job::Kind;

// Threads that serve requests take priority, because applied entries can reach the tables later. A niceness of 10 made
// puts 4% slower.
constexpr int kWriterNiceness = 5;
constexpr std::uint64_t kDedicatedFilesMinBytes = 2 << 20;
constexpr std::uint64_t kSharedFileBytes = 32 << 20;
constexpr std::uint64_t kNoIncarnation = UINT64_MAX;  // Greater than any real incarnation.
constexpr std::chrono::seconds kIdleTimeout{10};

}  // namespace

BatchWriter::BatchWriter(RocksFiles& files) : files_(files), thread_(1, kWriterNiceness) {
  thread_.Post([] { ::pthread_setname_np(::pthread_self(), "keyspace"); });
}

Status BatchWriter::Load() {
  const auto found = FindIncarnations(files_.db());
  if (!found.ok()) return found.status();
  for (const auto& [group, incarnation] : *found) {
    ASSIGN_OR_RETURN(const GroupState state, FindGroup(files_.db(), group));
    if (state.incarnation == incarnation) {
      group_states_[group] = state;
    } else {  // Left by an unfinished snapshot install, or replaced by a finished one.
      RETURN_IF_ERROR(files_.Clean(RowPrefix(group, incarnation), RowPrefix(group, incarnation + 1)));
    }
  }
  // The system group's incarnation pointer may be damaged even if the scan found no rows of the group.
  RETURN_IF_ERROR(FindGroup(files_.db(), GroupId(1)).status());
  stats_ = files_.Stats();
  for (const auto& [group, state] : group_states_) UpdateGroupSize(group);
  return {};
}

void BatchWriter::Add(Job job) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (job.kind != JobKind::kSweep) unfinished_.insert(job.group);
    jobs_.push_back(std::move(job));
  }
  thread_.Post([this] { Run(); });
}

Result<GroupState> BatchWriter::AwaitIdle(GroupId group) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (!finished_.wait_for(lock, kIdleTimeout, [&] { return !unfinished_.contains(group); })) {
    return Status::Unavailable("keyspace: a write of group " + std::to_string(group.value) + " waits for the disk");
  }
  const auto state = group_states_.find(group);
  if (state != group_states_.end()) return state->second;
  lock.unlock();
  // Load found the groups by a scan, which can skip files. A group that was skipped would replay its log from the
  // beginning on top of its old rows.
  ASSIGN_OR_RETURN(const GroupState stored, FindGroup(files_.db(), group));
  if (!stored.applied) return GroupState();
  return Status::DataLoss("keyspace: a scan did not find the rows of group " + std::to_string(group.value));
}

// Takes the oldest queued job of each group, sorted by group id, which is also the order of their rows.
std::vector<BatchWriter::ActiveJob> BatchWriter::TakeJobs() {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::map<GroupId, Job> first;
  for (Job& job : std::exchange(jobs_, {})) {
    const GroupId group = job.group;
    (first.contains(group) ? jobs_.emplace_back() : first[group]) = std::move(job);
  }
  std::vector<ActiveJob> active_jobs;
  for (auto& [group, job] : first) {
    const auto state = group_states_.find(group);
    active_jobs.push_back({std::move(job), state == group_states_.end() ? GroupState() : state->second, {}});
  }
  return active_jobs;
}

void BatchWriter::Run() {
  std::vector<ActiveJob> shared_jobs;
  std::uint64_t bytes = 0;
  for (ActiveJob& active : TakeJobs()) {
    (void)TakeFailedRead();
    if (active.job.build) active.batch = active.job.build();
    const Status cleaned = active.job.kind == JobKind::kSweep ? Clean(active) : CleanAbortedInstall(active);
    if (!cleaned.ok() || active.job.kind == JobKind::kAbortInstall || active.job.kind == JobKind::kSweep) {
      Finish(std::move(active), cleaned);  // After a failure, the next Load removes the rows at the latest.
    } else if (active.job.group == GroupId(1) || active.batch.bytes >= kDedicatedFilesMinBytes) {
      std::vector<ActiveJob> single_job;
      single_job.push_back(std::move(active));
      Ingest(std::move(single_job));
    } else {
      bytes += active.batch.bytes;
      shared_jobs.push_back(std::move(active));
      if (bytes < kSharedFileBytes) continue;
      bytes = 0;
      Ingest(std::exchange(shared_jobs, {}));
    }
  }
  if (!shared_jobs.empty()) Ingest(std::move(shared_jobs));
}

void BatchWriter::WriteRows(const ActiveJob& active, IncomingFiles& files) {
  const auto& [job, state, batch] = active;
  if (job.kind == JobKind::kDrop) {
    files.EraseWhole(RowPrefix(job.group, 0), RowPrefix(job.group, kNoIncarnation));
    if (state.incarnation > 1) files.AddForeign(IncarnationKey(job.group), nullptr);
    return;
  }
  CHECK(job.kind != JobKind::kBatch || batch.applied >= state.applied)
      << "batch for index " << batch.applied.value << " after " << state.applied.value;
  const std::uint64_t incarnation = state.incarnation + (job.kind == JobKind::kBatch ? 0 : 1);
  files.TurnTo(RowPrefix(job.group, incarnation));
  for (const TableRange& range : batch.erased) files.Erase(range);
  if (job.kind != JobKind::kInstallRows) {  // This row sorts before all other rows of the batch.
    const Bytes applied(Encode64(batch.applied.value));
    files.Add(Table::kLocal, kAppliedKey, &applied);
  }
  for (const TableWrite& row : batch.writes) files.Add(row.table, row.key, row.value ? &*row.value : nullptr);
  if (batch.more) {
    batch.more([&](Table table, std::string_view key, const Bytes* value) { files.Add(table, key, value); });
  }
  if (job.kind == JobKind::kFinishInstall) {
    const Bytes pointer(Encode64(incarnation));
    files.AddForeign(IncarnationKey(job.group), &pointer);
  }
}

void BatchWriter::Ingest(std::vector<ActiveJob> jobs) {
  const std::uint64_t before = rocksdb::get_iostats_context()->bytes_written;
  const auto start = std::chrono::steady_clock::now();
  Status status;
  {
    IncomingFiles incoming(files_);
    for (const ActiveJob& active : jobs) WriteRows(active, incoming);
    status = incoming.TakeIn();
  }
  const std::chrono::nanoseconds elapsed = std::chrono::steady_clock::now() - start;
  const EngineStats file_stats = files_.Stats();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stats_.disk_bytes = file_stats.disk_bytes;
    stats_.memory_bytes = file_stats.memory_bytes;
    stats_.written_bytes += rocksdb::get_iostats_context()->bytes_written - before;
    if (status.ok()) ++stats_.writes;
    if (status.ok()) stats_.write_times.Add(static_cast<std::uint64_t>(elapsed.count()));
  }
  for (ActiveJob& active : jobs) {
    if (status.ok()) UpdateGroupState(active);
    if (status.ok() && active.batch.frees_history) {
      const std::string prefix = RowPrefix(active.job.group, active.state.incarnation);
      files_.CompactSoon(RowKey(prefix, Table::kKv, ""), RowPrefix(active.job.group, active.state.incarnation + 1));
    }
    // Clean up a large dropped group now. Otherwise its disk space is freed only by a later compaction.
    const bool reclaims_space =
        status.ok() && active.job.kind == JobKind::kDrop && active.state.bytes >= kDedicatedFilesMinBytes;
    const Status result = reclaims_space ? Clean(active) : status;
    Finish(std::move(active), result);
  }
}

Status BatchWriter::Clean(const ActiveJob& active) {
  const std::uint64_t in_use = active.state.incarnation;
  const std::uint64_t end = active.job.kind == JobKind::kSweep ? in_use : in_use + 1;
  // Start at incarnation 1. The file that records a drop starts at incarnation 0 and must be kept.
  return files_.Clean(RowPrefix(active.job.group, 1), RowPrefix(active.job.group, end));
}

// Removes the rows of an install when it is aborted or, if that failed, before the next install writes its own.
Status BatchWriter::CleanAbortedInstall(const ActiveJob& active) {
  const GroupId group = active.job.group;
  if (active.job.kind == JobKind::kAbortInstall) {
    aborted_installs_.insert(group);
  } else if (active.job.kind != JobKind::kInstallRows || !aborted_installs_.contains(group)) {
    return {};
  }
  const std::uint64_t incarnation = active.state.incarnation + 1;
  RETURN_IF_ERROR(files_.Clean(RowPrefix(group, incarnation), RowPrefix(group, incarnation + 1)));
  aborted_installs_.erase(group);
  return {};
}

void BatchWriter::UpdateGroupState(const ActiveJob& active) {
  if (active.job.kind == JobKind::kInstallRows) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (active.job.kind == JobKind::kDrop) {
      group_states_.erase(active.job.group);
      return;
    }
    GroupState& state = group_states_[active.job.group];
    state.applied = active.batch.applied;
    if (active.job.kind == JobKind::kFinishInstall) ++state.incarnation;
  }
  UpdateGroupSize(active.job.group);
}

void BatchWriter::UpdateGroupSize(GroupId group) {
  const std::uint64_t bytes = group_states_.size() == 1
                                  ? stats_.disk_bytes
                                  : files_.BytesBetween(RowPrefix(group, 0), RowPrefix(group, kNoIncarnation));
  const std::lock_guard<std::mutex> lock(mutex_);
  group_states_.at(group).bytes = bytes;
}

void BatchWriter::Finish(ActiveJob active, const Status& status) {
  active.batch = {};  // Free the batch and the closure here rather than on the executor.
  active.job.build = nullptr;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!status.ok()) ++stats_.failures;
    if (active.job.kind != JobKind::kSweep) unfinished_.erase(unfinished_.find(active.job.group));
  }
  finished_.notify_all();
  if (active.job.done) active.job.done(status);
}

std::vector<GroupId> BatchWriter::groups() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<GroupId> groups;
  groups.reserve(group_states_.size());
  for (const auto& [group, state] : group_states_) groups.push_back(group);
  return groups;
}

std::uint64_t BatchWriter::disk_bytes(GroupId group) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (group_states_.empty() && group == GroupId(1)) return stats_.disk_bytes;
  const auto state = group_states_.find(group);
  return state == group_states_.end() ? 0 : state->second.bytes;
}

EngineStats BatchWriter::stats() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return stats_;
}

}  // namespace quorate::store
