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

#include "backup/restore/part.h"
#include "backup/restore/restore_source.h"
#include "coord/space/table.h"
#include "env/posix/posix_disk.h"
#include "node/directory/data_directory.h"
#include "node/directory/keyspace.h"
#include "node/directory/lineage.h"
#include "node/directory/set_aside.h"
#include "node/membership/join.h"
#include "replica/snapshot_directory.h"
#include "wal/archive.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

constexpr GroupId kGroup{1};
constexpr std::uint64_t kLogReadBytes = 4 << 20;
constexpr std::int64_t kMinuteNs = 60'000'000'000;

// The engine never changes its tables, so they need no room a second time.
Status CloneKeyspace(const std::string& from, const std::string& to) {
  std::error_code error;
  fs::create_directory(to, error);
  if (error) return Status::Internal("cannot make " + to + ": " + error.message());
  for (fs::recursive_directory_iterator at(from, error), end; !error && at != end; at.increment(error)) {
    const fs::path target = to / at->path().lexically_relative(from);
    if (at->path().extension() == ".sst" && ::link(at->path().c_str(), target.c_str()) == 0) continue;
    at->is_directory(error) ? fs::create_directory(target, error) : fs::copy_file(at->path(), target, error);
    if (error) break;
  }
  return error ? Status::Internal("cannot copy " + from + ": " + error.message()) : Status::Ok();
}

// All that a stopped member has of one group, over what its keyspace has.
class GroupRemains {
 public:
  struct Files {
    env::Disk& disk;
    std::string directory;
    std::unique_ptr<wal::ArchiveReader> log = nullptr;
    std::map<GroupId, wal::ArchiveRange> ranges = {};
  };
  GroupRemains(Files& files, GroupId group, std::shared_ptr<ReplayMachine> state)
      : disk_(files.disk),
        directory_(files.directory),
        log_(files.log.get()),
        group_(group),
        range_(files.ranges[group]),
        state_(std::move(state)) {}

  Result<OldState> Gather(RecoverReport* report) {
    RETURN_IF_ERROR(LoadInstalled());
    OldState old;
    old.header.meta.ballot = range_.snapshot.ballot;
    RETURN_IF_ERROR(Replay(&old.header));
    if (!machine().applied() || machine().applied() < range_.snapshot.last) {
      return Status::DataLoss(directory_ +
                              " has no state that its log goes on from: recover another member, or restore a backup");
    }
    report->protocol = log_->identity().protocol;
    report->old_cluster = old.header.cluster = log_->identity().cluster;
    report->last = old.header.meta.last = machine().applied();
    report->revision = old.header.revision = machine().revision();
    report->term = old.header.meta.ballot.number;
    report->last_wall_ns = old.header.created_wall_ns;
    report->writes_in_last_minute = minute_.size();
    report->unusable_entries = std::max(range_.last, report->last).value - report->last.value;
    old.header.state_hash = machine().StateHash();
    old.header.feature_level = machine().feature_level();
    old.walk = [state = state_](const Visit& visit) { return state->Walk(visit); };
    return old;
  }
  coord::Machine& machine() { return state_->machine(); }

 private:
  // As a start: a snapshot that the log has installed since.
  Status LoadInstalled() {
    for (const std::uint64_t id : replica::ListSnapshots(disk_, group_)) {
      if (machine().applied() >= range_.snapshot.last) break;
      RestoreOptions from;
      from.file = directory_ + "/" + replica::SnapshotPath(id, group_);
      const Result<OldState> file = FromFile(from);
      if (!file.ok() || file->header.meta.last <= machine().applied()) continue;
      RETURN_IF_ERROR(state_->Install(file->header.meta.last, file->header.state_hash, file->walk));
    }
    return Status::Ok();
  }

  // Entries that the state has already are read for their times.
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
        minute_.push_back(wall_ns);
        while (minute_.front() < wall_ns - kMinuteNs) minute_.pop_front();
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
  std::deque<std::int64_t> minute_;  // when the commands of the last one were made
};

// All that a stopped member has, in machines of its own below `scratch`.
class Remains {
 public:
  Remains(env::Disk& disk, std::string directory, std::string scratch)
      : files_{disk, std::move(directory)}, scratch_(std::move(scratch)) {}

  // Of group 1, and before all else.
  Result<OldState> Gather(RecoverReport* report) {
    Result<std::unique_ptr<wal::ArchiveReader>> log = wal::ArchiveReader::Open(files_.disk);
    if (!log.ok()) return log.status();
    files_.log = *std::move(log);
    files_.ranges = files_.log->ranges();
    const std::string clone = scratch_ + "/clone";
    if (files_.disk.Exists(Keyspace::kDirectory) && !files_.disk.Exists(Keyspace::kMarker)) {
      RETURN_IF_ERROR(CloneKeyspace(files_.directory + "/" + Keyspace::kDirectory, clone));
    }
    Result<std::unique_ptr<ReplayMachine>> opened = ReplayMachine::Open(clone);
    if (opened.status().code() == StatusCode::kDataLoss) opened = ReplayMachine::Open(scratch_ + "/anew");
    if (!opened.ok()) return opened.status();
    state_ = *std::move(opened);
    return GroupRemains(files_, kGroup, state_).Gather(report);
  }
  coord::Machine& machine() { return state_->machine(); }

  // DATA_LOSS: it has no copy, or none of any use.
  Result<OldState> Space(GroupId group) {
    Result<std::unique_ptr<ReplayMachine>> state = state_->Beside(group);
    if (!state.ok()) return state.status();
    RecoverReport unused;
    return GroupRemains(files_, group, *std::move(state)).Gather(&unused);
  }

  Status AddSpaces(OldState* old, RecoverReport* report) {
    for (const auto& [group, row] : machine().spaces().all()) {
      if (row.phase != coord::Space::Phase::kServing) continue;
      Status found = Space(group).status();
      if (!found.ok() && found.code() != StatusCode::kDataLoss) return found;
      (found.ok() ? report->spaces : report->spaces_left_out).push_back(row.name);
      if (found.ok()) old->spaces.push_back({row, [this, id = group] { return Space(id); }});
    }
    std::ranges::sort(report->spaces);
    std::ranges::sort(report->spaces_left_out);
    return Status::Ok();
  }

 private:
  GroupRemains::Files files_;
  const std::string scratch_;
  std::shared_ptr<ReplayMachine> state_;
};

void CallTheOthers(const std::vector<coord::MemberInfo>& table, RecoverReport* report) {
  const auto votes = [&table](const Member& member) {
    const auto learns = [&member](const coord::MemberInfo& row) {
      return row.id == member.id && (row.learner || row.name.empty());
    };
    return std::any_of(table.begin(), table.end(), learns) ? 0 : 1;
  };
  std::vector<std::future<bool>> calls;
  calls.reserve(report->others.size());
  for (const Member& member : report->others) calls.push_back(std::async(std::launch::async, AnswersAt, member.peer));
  int voters = votes(report->self);
  int there = voters;
  for (std::size_t i = 0; i < calls.size(); ++i) {
    const Member& member = report->others[i];
    voters += votes(member);
    if (!calls[i].get()) continue;
    there += votes(member);
    report->answering.push_back(member.name.empty() ? member.peer.ToString() : member.name);
  }
  report->majority = 2 * there > voters;
}

// Root may mend a service's directory, and must leave nothing in it that the service cannot open.
Status BecomeOwnerOf(const std::string& path) {
  struct stat owner {};
  if (::geteuid() != 0 || ::stat(path.c_str(), &owner) != 0 || owner.st_uid == 0) return Status::Ok();
  if (::setgid(owner.st_gid) == 0 && ::setuid(owner.st_uid) == 0) return Status::Ok();
  return Status::FailedPrecondition(path + " is another user's: run this command as that one");
}

// Up to the durable mark.
Status Prepare(env::Disk& disk, const RecoverOptions& options, RecoverReport* report) {
  const Result<ClusterFile> cluster = ReadClusterFile(disk);
  if (!cluster.ok()) return cluster.status();
  for (const Member& member : cluster->members) {
    (member.id == cluster->self ? report->self : report->others.emplace_back()) = member;
  }
  if (!report->self.id)
    return Status::FailedPrecondition(options.data_dir +
                                      " does not say whose it is: start its member once with this build");
  std::sort(report->others.begin(), report->others.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  const Part scratch(options.data_dir + "/recovery.scratch");
  RETURN_IF_ERROR(disk.CreateDirectory("recovery.scratch"));
  Remains remains(disk, options.data_dir, scratch.path());
  Result<OldState> old = remains.Gather(report);
  if (!old.ok()) return old.status();
  RETURN_IF_ERROR(remains.AddSpaces(&*old, report));
  CallTheOthers(remains.machine().members(), report);
  if (options.dry_run) return Status::Ok();
  if (report->majority && !options.force) {
    std::string with;
    for (const std::string& name : report->answering) with.append(with.empty() ? " with " : " and ").append(name);
    return Status::FailedPrecondition(
        "no majority is lost: " + report->self.name + " is one" + (with.empty() ? " by itself" : with) +
        ". Start it, and nothing is missing. Nothing was changed; --force gives the cluster up all the same");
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

Result<OldSpace> SpaceInDirectory(const std::string& directory, const std::string& name, const std::string& scratch) {
  if (std::error_code error; !fs::is_directory(directory + "/wal", error)) {
    return Status::NotFound(directory + " is no member's data directory: it has no folder \"wal\"");
  }
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(directory, executor);
  if (!disk.ok()) return disk.status();
  if ((*disk)->Exists("lock")) RETURN_IF_ERROR((*disk)->Lock("lock"));
  Remains remains(**disk, directory, scratch);
  RecoverReport unused;
  RETURN_IF_ERROR(remains.Gather(&unused).status());
  const coord::Space* row = remains.machine().spaces().Named(name);
  if (row == nullptr) return Status::NotFound(directory + " knows no space " + name);
  Result<OldState> state = remains.Space(row->group);
  if (state.status().code() == StatusCode::kDataLoss)
    return Status::NotFound(directory + " has no whole copy of space " + name);
  return OldSpace{*row, [state] { return state; }};
}

Result<RecoverReport> Recover(const RecoverOptions& options) {
  std::error_code error;
  std::string mark = options.data_dir + "/cluster";
  if (!fs::exists(mark, error)) mark = options.data_dir + "/" + kRecoveryFolder;
  if (!fs::exists(mark, error)) {
    return Status::NotFound(options.data_dir + (error ? ": " + error.message()
                                                      : " is no member's data directory: it has no file \"cluster\""));
  }
  RETURN_IF_ERROR(BecomeOwnerOf(mark));
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(options.data_dir, executor);
  if (!disk.ok()) return disk.status();
  RETURN_IF_ERROR((*disk)->Lock("lock"));
  const Result<std::optional<std::string>> earlier = FinishRecovery(**disk);
  if (!earlier.ok()) return earlier.status();
  if (*earlier)
    return Status::FailedPrecondition("an earlier recovery was interrupted, and is complete now: start the member");
  RecoverReport report;
  RETURN_IF_ERROR(Prepare(**disk, options, &report));
  const Result<std::optional<std::string>> folder = FinishRecovery(**disk);
  if (!folder.ok()) return folder.status();
  if (*folder) report.old_data_path = options.data_dir + "/" + **folder;
  return report;
}

}  // namespace quorate::server
