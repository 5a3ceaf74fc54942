#include "backup/restore/recover.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <memory>
#include <system_error>
#include <utility>

#include "backup/restore/rebuild.h"
#include "base/text.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "lifecycle/lineage.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/membership/join.h"
#include "node/membership/member_revisions.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

// Returns true if the member is the only voter. A member that has lost the end of its log does not count itself.
bool ProbePeers(const std::vector<coord::MemberInfo>& table, bool has_lost_end, RecoverReport* report) {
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
  int reachable_voters = has_lost_end ? 0 : voters;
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

std::string ScratchPath(const RecoverOptions& options) {
  if (!options.dry_run) return options.data_dir + "/recovery.scratch";
  return options.scratch + "/quorate-recover-" + std::to_string(env::OsRandom().Next());
}

// Builds the recovered directory, up to the commit point. FinishRecovery() then moves it into place.
Status PrepareRecovery(env::Disk& disk, const RecoverOptions& options, RecoverReport* report) {
  ASSIGN_OR_RETURN(const ClusterFile cluster, ReadClusterFile(disk));
  for (const Member& member : cluster.members) {
    (member.id == cluster.self ? report->self : report->peers.emplace_back()) = member;
  }
  if (!report->self.id)
    return Status::FailedPrecondition(
        options.data_dir + " does not record which member it belongs to: start its member once with this build");
  std::sort(report->peers.begin(), report->peers.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  Rebuild rebuild(ScratchPath(options));
  ASSIGN_OR_RETURN(const auto reader,
                   DataDirectoryReader::Open(options.data_dir, rebuild.stores(), /*is_locked=*/true));
  RETURN_IF_ERROR(rebuild.LoadDirectory(*reader));
  report->old_cluster = reader->identity().cluster;
  report->protocol = reader->identity().protocol;
  report->log_damage = reader->lost_end().empty() ? reader->gap() : reader->lost_end();
  report->rebuild = rebuild.Report();
  ReplayMachine* const system_group = rebuild.system_group();
  const bool is_sole_voter =
      ProbePeers(system_group == nullptr ? std::vector<coord::MemberInfo>() : system_group->machine().members(),
                 !reader->lost_end().empty(), report);
  // A damaged member cannot rely on the majority that it has on its own.
  const bool is_intact = std::ranges::all_of(report->rebuild.spaces, [](const RebuiltSpaceReport& space) {
    return space.loss.empty() && space.keyspace_damage.empty();
  });
  if (is_sole_voter && !is_intact) report->has_majority = false;
  if (is_sole_voter && options.skip_sole_voter && is_intact) return Status::Ok();
  const Result<SourceState> old = rebuild.ClusterState(options.accept_loss);
  report->refusal = old.status();
  if (!old.ok()) return Status::Ok();
  RestoreOptions restore;
  restore.bump = options.bump;
  restore.now_ns = env::PosixClock().WallNs();
  if (system_group != nullptr)
    restore.member_revision = AskForHighestRevision(system_group->machine().members(), cluster.self);
  if (options.dry_run) {
    WarnAboutBump(restore, *old);
    return Status::Ok();
  }
  if (report->has_majority && !options.force) {
    std::string peer_list;
    for (const std::string& name : report->reachable_peers)
      peer_list.append(peer_list.empty() ? " with " : " and ").append(name);
    return Status::FailedPrecondition("no majority is lost: " + report->self.name + " has a majority" +
                                      (peer_list.empty() ? " on its own" : peer_list) + ". " + options.majority_advice);
  }
  restore.config.name = report->self.name;
  restore.config.protocol = report->protocol;
  restore.config.token = RecoveredToken(cluster.token, cluster.cluster);
  restore.config.members = {report->self};
  ASSIGN_OR_RETURN(report->restored, RestoreInPlace(disk, options.data_dir, *old, restore));
  return Status::Ok();
}

}  // namespace

Result<RestoreReport> RestoreInPlace(env::Disk& disk, const std::string& data_dir, const SourceState& old,
                                     RestoreOptions options) {
  options.config.data_dir = data_dir + "/" + kRecoveredDirectory;
  RETURN_IF_ERROR(disk.CreateDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  Result<RestoreReport> restored = RestoreFrom(old, options);
  if (std::error_code ignored; !restored.ok()) fs::remove(data_dir + "/" + kRecoveryFolder, ignored);  // Only if empty.
  return restored;
}

Result<RecoverReport> Recover(const RecoverOptions& options) {
  std::error_code error;
  std::string marker_path = options.data_dir + "/cluster";
  if (!fs::exists(marker_path, error)) marker_path = options.data_dir + "/" + kRecoveryFolder;
  if (!fs::exists(marker_path, error)) marker_path = options.data_dir + "/lock";
  const std::string no_member = options.data_dir + " is not a member's data directory: it has no file \"cluster\"";
  if (!fs::exists(marker_path, error))
    return Status::NotFound(error ? options.data_dir + ": " + error.message() : no_member);
  if (!options.dry_run) RETURN_IF_ERROR(BecomeOwnerOf(marker_path));
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk,
                   options.dry_run ? env::PosixDisk::OpenReadOnly(options.data_dir, executor)
                                   : env::PosixDisk::Open(options.data_dir, executor));
  RETURN_IF_ERROR(disk->Lock("lock"));
  const Result<std::optional<std::string>> earlier_recovery = FinishRecovery(*disk);
  if (options.dry_run && !earlier_recovery.ok())
    return Status::FailedPrecondition("an earlier recovery was interrupted: start the member, which completes it");
  RETURN_IF_ERROR(earlier_recovery.status());
  if (earlier_recovery->has_value())
    return Status::FailedPrecondition(
        "an earlier recovery was interrupted and has now been completed: start the member");
  if (!disk->Exists("cluster")) {
    ASSIGN_OR_RETURN(const std::optional<std::string> archive, FinishArchive(*disk, "cluster"));
    if (!archive) return Status::NotFound(no_member);
    return Status::NotFound(
        no_member +
        ". Its server has set its data aside. If no member has newer data, run `quorate recover --data-dir " +
        ShellQuote(options.data_dir + "/" + *archive) + "`");
  }
  RecoverReport report;
  RETURN_IF_ERROR(PrepareRecovery(*disk, options, &report));
  ASSIGN_OR_RETURN(const std::optional<std::string> folder, FinishRecovery(*disk));
  if (folder) report.old_data_path = options.data_dir + "/" + *folder;
  return report;
}

}  // namespace quorate::server
