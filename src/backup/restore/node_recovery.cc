#include "backup/restore/node_recovery.h"

#include <unistd.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <system_error>

#include "base/time_units.h"
#include "node/directory/keyspace.h"
#include "replica/snapshot_directory.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kLogReadBytes = 4 << 20;
constexpr std::int64_t kMinuteNs = kMinute;  // Signed, like wall-clock times.

// Copies a keyspace. Table files are immutable, so they are hard-linked where possible to save disk space.
Status CloneKeyspace(const std::string& from, const std::string& to) {
  std::error_code error;
  fs::create_directory(to, error);
  if (error) return Status::Internal("cannot create " + to + ": " + error.message());
  for (fs::recursive_directory_iterator at(from, error), end; !error && at != end; at.increment(error)) {
    const fs::path target = to / at->path().lexically_relative(from);
    if (at->path().extension() == ".sst" && ::link(at->path().c_str(), target.c_str()) == 0) continue;
    at->is_directory(error) ? fs::create_directory(target, error) : fs::copy_file(at->path(), target, error);
    if (error) break;
  }
  return error ? Status::Internal("cannot copy " + from + ": " + error.message()) : Status::Ok();
}

// Rebuilds the latest state of one group, by applying newer snapshots and the log on top of the keyspace.
class GroupRecovery {
 public:
  GroupRecovery(NodeRecovery::Files& files, GroupId group, std::shared_ptr<ReplayMachine> state)
      : disk_(files.disk),
        directory_(files.directory),
        log_(files.log.get()),
        group_(group),
        range_(files.ranges[group]),
        last_(files.committed ? (*files.committed)[group] : LogIndex(UINT64_MAX)),
        state_(std::move(state)) {}

  Result<SourceState> LoadState(RecoverReport* report) {
    RETURN_IF_ERROR(InstallNewerSnapshots());
    SourceState old;
    old.header.meta.ballot = range_.snapshot.ballot;
    RETURN_IF_ERROR(Replay(&old.header));
    if (!machine().applied() || machine().applied() < range_.snapshot.last) {
      return Status::DataLoss(
          directory_ +
          " has no keyspace or snapshot that its log can be applied to: recover another member, or restore a backup");
    }
    report->protocol = log_->identity().protocol;
    report->old_cluster = old.header.cluster = log_->identity().cluster;
    DescribeState(machine(), &old);
    report->last_index = machine().applied();
    report->revision = machine().revision();
    report->term = old.header.meta.ballot.number;
    report->last_wall_ns = old.header.created_wall_ns;
    report->writes_in_last_minute = last_minute_wall_ns_.size();
    report->unusable_entries = std::max(range_.last, report->last_index).value - report->last_index.value;
    report->log_damage = log_->damage();
    old.walk = [state = state_](const Visit& visit) { return state->Walk(visit); };
    return old;
  }
  coord::Machine& machine() { return state_->machine(); }

 private:
  // As in a normal start, install a snapshot that the log refers to if the keyspace is older.
  Status InstallNewerSnapshots() {
    for (const std::uint64_t id : replica::ListSnapshots(disk_, group_)) {
      if (machine().applied() >= range_.snapshot.last) break;
      RestoreOptions from;
      from.file = directory_ + "/" + replica::SnapshotPath(id, group_);
      const Result<SourceState> file = FromFile(from);
      if (!file.ok() || file->header.meta.last <= machine().applied()) continue;
      RETURN_IF_ERROR(state_->Install(file->header.meta.last, file->header.state_hash, file->walk));
    }
    return Status::Ok();
  }

  // Applies the rest of the log. Entries that are already applied are read too, for their timestamps.
  Status Replay(replica::SnapshotHeader* header) {
    LogIndex next = machine().applied().Next();
    if (range_.first) next = std::min(next, range_.first);
    for (;;) {
      const Result<std::vector<consensus::Entry>> entries = log_->ReadRun(group_, next, kLogReadBytes);
      if (!entries.ok() || entries->empty()) return entries.status();
      for (const consensus::Entry& entry : *entries) {
        if (entry.index > std::max(last_, machine().applied())) return Status::Ok();
        if (entry.index > machine().applied()) RETURN_IF_ERROR(state_->Apply(entry));
        header->meta.ballot = entry.ballot;
        const std::int64_t wall_ns = WallOf(entry);
        if (wall_ns <= 0) continue;
        header->created_wall_ns = wall_ns;
        last_minute_wall_ns_.push_back(wall_ns);
        while (last_minute_wall_ns_.front() < wall_ns - kMinuteNs) last_minute_wall_ns_.pop_front();
      }
      next = entries->back().index.Next();
    }
  }

  env::Disk& disk_;
  const std::string directory_;
  wal::ArchiveReader* const log_;
  const GroupId group_;
  const wal::ArchiveRange range_;
  const LogIndex last_;  // Later entries are not applied.
  const std::shared_ptr<ReplayMachine> state_;
  std::deque<std::int64_t> last_minute_wall_ns_;  // The timestamps of the commands in the log's last minute.
};

}  // namespace

void DescribeState(const coord::Machine& machine, SourceState* state) {
  state->header.meta.last = machine.applied();
  state->header.revision = machine.revision();
  state->header.state_hash = machine.StateHash();
  state->header.feature_level = machine.feature_level();
}

Result<SourceState> NodeRecovery::LoadState(RecoverReport* report) {
  ASSIGN_OR_RETURN(files_.log, wal::ArchiveReader::Open(files_.disk));
  files_.ranges = files_.log->ranges();
  const std::string clone = scratch_ + "/clone";
  if (files_.disk.Exists(Keyspace::kDirectory) && !files_.disk.Exists(Keyspace::kMarker)) {
    RETURN_IF_ERROR(CloneKeyspace(files_.directory + "/" + Keyspace::kDirectory, clone));
  }
  Result<std::unique_ptr<ReplayMachine>> opened = ReplayMachine::Open(clone);
  if (opened.status().code() == StatusCode::kDataLoss) opened = ReplayMachine::Open(scratch_ + "/rebuilt");
  if (!opened.ok()) return opened.status();
  state_ = *std::move(opened);
  return GroupRecovery(files_, coord::kSystemGroup, state_).LoadState(report);
}

Result<SourceState> NodeRecovery::LoadSpace(GroupId group, const std::function<Status(host::OfflineMachine&)>& visit) {
  ASSIGN_OR_RETURN(std::unique_ptr<ReplayMachine> opened, state_->Beside(group));
  const std::shared_ptr<ReplayMachine> space = std::move(opened);
  RecoverReport unused;
  Result<SourceState> state = GroupRecovery(files_, group, space).LoadState(&unused);
  if (!state.ok() || !visit) return state;
  RETURN_IF_ERROR(visit(*space));
  DescribeState(space->machine(), &*state);
  return state;
}

}  // namespace quorate::server
