#include "backup/restore/recover.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <future>
#include <memory>
#include <system_error>
#include <utility>

#include "backup/restore/restore_source.h"
#include "backup/restore/scratch_directory.h"
#include "base/time_units.h"
#include "coord/space/space_table.h"
#include "env/posix/posix_disk.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/keyspace.h"
#include "node/directory/lineage.h"
#include "node/membership/join.h"
#include "replica/snapshot_directory.h"
#include "wal/archive.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

constexpr GroupId kSystemGroup{1};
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
  struct Files {
    env::Disk& disk;
    std::string directory;
    std::unique_ptr<wal::ArchiveReader> log = nullptr;
    std::map<GroupId, wal::ArchiveRange> ranges = {};
  };
  GroupRecovery(Files& files, GroupId group, std::shared_ptr<ReplayMachine> state)
      : disk_(files.disk),
        directory_(files.directory),
        log_(files.log.get()),
        group_(group),
        range_(files.ranges[group]),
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
    report->last_index = old.header.meta.last = machine().applied();
    report->revision = old.header.revision = machine().revision();
    report->term = old.header.meta.ballot.number;
    report->last_wall_ns = old.header.created_wall_ns;
    report->writes_in_last_minute = last_minute_wall_ns_.size();
    report->unusable_entries = std::max(range_.last, report->last_index).value - report->last_index.value;
    old.header.state_hash = machine().StateHash();
    old.header.feature_level = machine().feature_level();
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
  const std::shared_ptr<ReplayMachine> state_;
  std::deque<std::int64_t> last_minute_wall_ns_;  // The timestamps of the commands in the log's last minute.
};

// Rebuilds the groups of a stopped member in temporary state machines under `scratch`.
class NodeRecovery {
 public:
  NodeRecovery(env::Disk& disk, std::string directory, std::string scratch)
      : files_{disk, std::move(directory)}, scratch_(std::move(scratch)) {}

  // Loads the system group. Must be called before the other methods.
  Result<SourceState> LoadState(RecoverReport* report) {
    Result<std::unique_ptr<wal::ArchiveReader>> log = wal::ArchiveReader::Open(files_.disk);
    if (!log.ok()) return log.status();
    files_.log = *std::move(log);
    files_.ranges = files_.log->ranges();
    const std::string clone = scratch_ + "/clone";
    if (files_.disk.Exists(Keyspace::kDirectory) && !files_.disk.Exists(Keyspace::kMarker)) {
      RETURN_IF_ERROR(CloneKeyspace(files_.directory + "/" + Keyspace::kDirectory, clone));
    }
    Result<std::unique_ptr<ReplayMachine>> opened = ReplayMachine::Open(clone);
    if (opened.status().code() == StatusCode::kDataLoss) opened = ReplayMachine::Open(scratch_ + "/rebuilt");
    if (!opened.ok()) return opened.status();
    state_ = *std::move(opened);
    return GroupRecovery(files_, kSystemGroup, state_).LoadState(report);
  }
  coord::Machine& machine() { return state_->machine(); }

  // Returns DATA_LOSS if the member has no usable replica of the space.
  Result<SourceState> LoadSpace(GroupId group) {
    Result<std::unique_ptr<ReplayMachine>> state = state_->Beside(group);
    if (!state.ok()) return state.status();
    RecoverReport unused;
    return GroupRecovery(files_, group, *std::move(state)).LoadState(&unused);
  }

  Status AddSpaces(SourceState* old, RecoverReport* report) {
    for (const auto& [group, row] : machine().spaces().all()) {
      if (row.phase != coord::Space::Phase::kServing) continue;
      Status status = LoadSpace(group).status();
      if (!status.ok() && status.code() != StatusCode::kDataLoss) return status;
      (status.ok() ? report->spaces : report->skipped_spaces).push_back(row.name);
      if (status.ok()) old->spaces.push_back({row, [this, id = group] { return LoadSpace(id); }});
    }
    std::ranges::sort(report->spaces);
    std::ranges::sort(report->skipped_spaces);
    return Status::Ok();
  }

 private:
  GroupRecovery::Files files_;
  const std::string scratch_;
  std::shared_ptr<ReplayMachine> state_;
};

// Returns true if the member is the only voter.
bool ProbePeers(const std::vector<coord::MemberInfo>& table, RecoverReport* report) {
  const auto vote_count = [&table](const Member& member) {
    const auto is_non_voter = [&member](const coord::MemberInfo& row) {
      return row.id == member.id && (row.learner || row.name.empty());
    };
    return std::any_of(table.begin(), table.end(), is_non_voter) ? 0 : 1;
  };
  std::vector<std::future<bool>> probes;
  probes.reserve(report->peers.size());
  for (const Member& member : report->peers) probes.push_back(std::async(std::launch::async, AnswersAt, member.peer));
  int voters = vote_count(report->self);
  int reachable_voters = voters;
  for (std::size_t i = 0; i < probes.size(); ++i) {
    const Member& member = report->peers[i];
    voters += vote_count(member);
    if (!probes[i].get()) continue;
    reachable_voters += vote_count(member);
    report->reachable_peers.push_back(member.name.empty() ? member.peer.ToString() : member.name);
  }
  report->has_majority = 2 * reachable_voters > voters;
  return voters == 1 && vote_count(report->self) == 1;
}

// If root recovers a service's directory, the new files must still belong to the service's user.
Status BecomeOwnerOf(const std::string& path) {
  struct stat owner {};
  if (::geteuid() != 0 || ::stat(path.c_str(), &owner) != 0 || owner.st_uid == 0) return Status::Ok();
  if (::setgid(owner.st_gid) == 0 && ::setuid(owner.st_uid) == 0) return Status::Ok();
  return Status::FailedPrecondition(path + " belongs to another user: run this command as that user");
}

// Builds the recovered directory, up to the commit point. FinishRecovery() then moves it into place.
Status PrepareRecovery(env::Disk& disk, const RecoverOptions& options, RecoverReport* report) {
  const Result<ClusterFile> cluster = ReadClusterFile(disk);
  if (!cluster.ok()) return cluster.status();
  for (const Member& member : cluster->members) {
    (member.id == cluster->self ? report->self : report->peers.emplace_back()) = member;
  }
  if (!report->self.id)
    return Status::FailedPrecondition(
        options.data_dir + " does not record which member it belongs to: start its member once with this build");
  std::sort(report->peers.begin(), report->peers.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  const ScratchDirectory scratch(options.data_dir + "/recovery.scratch");
  RETURN_IF_ERROR(disk.CreateDirectory("recovery.scratch"));
  NodeRecovery recovery(disk, options.data_dir, scratch.path());
  Result<SourceState> old = recovery.LoadState(report);
  if (!old.ok()) return old.status();
  RETURN_IF_ERROR(recovery.AddSpaces(&*old, report));
  const bool is_sole_voter = ProbePeers(recovery.machine().members(), report);
  if (options.dry_run || (is_sole_voter && options.skip_sole_voter)) return Status::Ok();
  if (report->has_majority && !options.force) {
    std::string peer_list;
    for (const std::string& name : report->reachable_peers)
      peer_list.append(peer_list.empty() ? " with " : " and ").append(name);
    return Status::FailedPrecondition(
        "no majority is lost: " + report->self.name + " has a majority" +
        (peer_list.empty() ? " on its own" : peer_list) +
        ". Start it, and no data is lost. Nothing was changed; use --force to abandon the old cluster anyway");
  }
  RestoreOptions restore;
  restore.bump = options.bump;
  restore.config.name = report->self.name;
  restore.config.data_dir = options.data_dir + "/" + kRecoveredDirectory;
  restore.config.protocol = report->protocol;
  restore.config.token = RecoveredToken(cluster->token, cluster->cluster);
  restore.config.members = {report->self};
  RETURN_IF_ERROR(disk.CreateDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  const Result<RestoreReport> restored = RestoreFrom(*old, restore);
  if (restored.ok()) report->restored = *restored;
  return restored.status();
}

}  // namespace

Result<SourceSpace> ReadSpaceFromDirectory(const std::string& directory, const std::string& name,
                                           const std::string& scratch) {
  if (std::error_code error; !fs::is_directory(directory + "/wal", error)) {
    return Status::NotFound(directory + " is not a member's data directory: it has no folder \"wal\"");
  }
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(directory, executor);
  if (!disk.ok()) return disk.status();
  if ((*disk)->Exists("lock")) RETURN_IF_ERROR((*disk)->Lock("lock"));
  NodeRecovery recovery(**disk, directory, scratch);
  RecoverReport unused;
  RETURN_IF_ERROR(recovery.LoadState(&unused).status());
  const coord::Space* row = recovery.machine().spaces().FindByName(name);
  if (row == nullptr) return Status::NotFound(directory + " has no space named " + name);
  Result<SourceState> state = recovery.LoadSpace(row->group);
  if (state.status().code() == StatusCode::kDataLoss)
    return Status::NotFound(directory + " has no complete replica of space " + name);
  return SourceSpace{*row, [state] { return state; }};
}

Result<RecoverReport> Recover(const RecoverOptions& options) {
  std::error_code error;
  std::string marker_path = options.data_dir + "/cluster";
  if (!fs::exists(marker_path, error)) marker_path = options.data_dir + "/" + kRecoveryFolder;
  if (!fs::exists(marker_path, error)) {
    return Status::NotFound(options.data_dir + (error
                                                    ? ": " + error.message()
                                                    : " is not a member's data directory: it has no file \"cluster\""));
  }
  RETURN_IF_ERROR(BecomeOwnerOf(marker_path));
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(options.data_dir, executor);
  if (!disk.ok()) return disk.status();
  RETURN_IF_ERROR((*disk)->Lock("lock"));
  const Result<std::optional<std::string>> earlier_recovery = FinishRecovery(**disk);
  if (!earlier_recovery.ok()) return earlier_recovery.status();
  if (*earlier_recovery)
    return Status::FailedPrecondition(
        "an earlier recovery was interrupted and has now been completed: start the member");
  RecoverReport report;
  RETURN_IF_ERROR(PrepareRecovery(**disk, options, &report));
  const Result<std::optional<std::string>> folder = FinishRecovery(**disk);
  if (!folder.ok()) return folder.status();
  if (*folder) report.old_data_path = options.data_dir + "/" + **folder;
  return report;
}

}  // namespace quorate::server
