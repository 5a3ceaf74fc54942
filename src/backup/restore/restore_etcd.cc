#include "backup/restore/restore_etcd.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "backup/restore/etcd_replay.h"

namespace quorate::server {
namespace {

using etcd_file::EtcdDirectory;
using Directories = std::vector<std::shared_ptr<EtcdDirectory>>;

std::string DescribeLogEnd(const EtcdDirectory& directory) {
  const etcd_file::LogEnd end = directory.end();
  return directory.path() + " ends with entry " + std::to_string(end.index) + " of term " + std::to_string(end.term);
}

Result<Directories> OpenDirectories(const RestoreOptions& options) {
  Directories directories;
  for (std::size_t i = 0; i < options.etcd_directories.size(); ++i) {
    const std::string log = i < options.etcd_wal_directories.size() ? options.etcd_wal_directories[i] : std::string();
    ASSIGN_OR_RETURN(std::unique_ptr<EtcdDirectory> directory, EtcdDirectory::Open(options.etcd_directories[i], log));
    directories.push_back(std::move(directory));
    if (directories.back()->log().cluster() != directories.front()->log().cluster()) {
      return Status::FailedPrecondition(directories.front()->path() + " and " + directories.back()->path() +
                                        " belong to different clusters");
    }
  }
  return directories;
}

void ReportProgress(const RestoreOptions& options, const std::string& line) {
  if (options.progress) options.progress(line);
}

// Every acknowledged write is on a majority of the voters, so any majority of their directories contains it.
bool CheckMajority(const Directories& directories, const EtcdDirectory& chosen, const RestoreOptions& options) {
  if (!chosen.membership().ok() || chosen.membership()->members.empty()) return false;
  std::set<ReplicaId> owners;
  for (const auto& directory : directories) {
    if (directory->end() <= chosen.end()) owners.emplace(directory->log().member());
  }
  if (chosen.membership()->IsQuorum(owners)) return true;
  ReportProgress(options, "warning: this etcd has " + std::to_string(chosen.membership()->Voters().size()) +
                              " members; the last writes may be missing from " + std::to_string(owners.size()) +
                              " of their directories. Pass the directories of a majority if you can");
  return false;
}

void WarnAboutFewerMembers(const EtcdDirectory& chosen, const RestoreOptions& options) {
  const std::size_t voters = chosen.membership().ok() ? chosen.membership()->Voters().size() : 0;
  if (voters <= options.config.members.size()) return;
  ReportProgress(options, "\nWARNING: THE NEW CLUSTER HAS FEWER MEMBERS THAN THE OLD ONE\n  " + chosen.path() +
                              " belongs to an etcd cluster of " + std::to_string(voters) +
                              " voters, and the new one has " + std::to_string(options.config.members.size()) +
                              ".\n  If the other etcd members still run, there will be two clusters that both accept "
                              "writes.\n  Stop them permanently before you start the new cluster. To keep them, switch "
                              "in place\n  instead: see docs/guide/from-etcd.md. The old members are:\n    " +
                              etcd_file::FormatVoters(*chosen.membership()) + "\n");
}

// Compares the keys of the directories, and returns those that agree with each other and with the trusted one.
Result<Directories> AgreeingDirectories(Directories directories, const RestoreOptions& options,
                                        const std::string& scratch) {
  const bool has_trusted = !options.trusted_directory.empty();
  const auto is_trusted = [&options](const auto& directory) {
    std::error_code ignored;
    return std::filesystem::equivalent(directory->path(), options.trusted_directory, ignored);
  };
  std::ranges::stable_partition(directories, is_trusted);
  if (has_trusted && !is_trusted(directories.front()))
    return Status::InvalidArgument("--trust: " + options.trusted_directory + " is not among the given directories");
  if (directories.size() == 1) return directories;

  RestoreOptions silent = options;
  silent.progress = nullptr;
  Directories agreeing;
  std::vector<etcd_file::HistoryDigest> digests;
  std::string differences;
  for (const auto& directory : directories) {
    const ScratchDirectory temporary(scratch);
    Result<ReplayedEtcd> replayed = ReplayEtcdDirectory(*directory, silent, scratch);
    if (!replayed.ok())
      return Status(replayed.status().code(),
                    "omit " + directory->path() + ", which cannot be compared: " + replayed.status().message());
    if (has_trusted && !digests.empty() && FirstDifference(digests.front(), replayed->digest)) {
      ReportProgress(options, directory->path() + " is not used, because it differs from the trusted directory");
      continue;
    }
    for (std::size_t i = 0; i < digests.size(); ++i) {
      if (const std::optional<store::RecordKey> record = FirstDifference(digests[i], replayed->digest))
        differences += agreeing[i]->path() + " and " + directory->path() + " differ at " +
                       directory->DescribeRecord(*record) + ". ";
    }
    agreeing.push_back(directory);
    digests.push_back(std::move(replayed->digest));
  }
  if (differences.empty()) return agreeing;
  return Status::DataLoss(differences + "Name the directory that has the right data with --trust");
}

Status CheckNoCommitIsLost(const Directories& directories, const EtcdDirectory& chosen, const RestoreOptions& options) {
  for (const auto& directory : directories) {
    if (directory->end() <= chosen.end() || directory->committed().index <= chosen.committed().index ||
        options.accept_loss)
      continue;
    const etcd_file::LogEnd committed = directory->committed();
    if (committed.term != 0 && chosen.log().TermAt(committed.index) == committed.term) continue;
    return Status::DataLoss(directory->path() + " has committed entries that " + chosen.path() +
                            " lacks. Add the directory of another member, or pass --accept-data-loss");
  }
  return Status::Ok();
}

}  // namespace

Result<SourceState> ReadEtcdState(const RestoreOptions& options, const std::string& scratch) {
  ASSIGN_OR_RETURN(const Directories directories, OpenDirectories(options));
  ASSIGN_OR_RETURN(const Directories agreeing, AgreeingDirectories(directories, options, scratch));
  const EtcdDirectory& chosen = **std::ranges::max_element(agreeing, {}, &EtcdDirectory::end);
  RETURN_IF_ERROR(CheckNoCommitIsLost(directories, chosen, options));
  if (!options.accept_loss) RETURN_IF_ERROR(chosen.RequireNoVersion2Keys("pass --accept-data-loss"));
  if (directories.size() > 1) {
    for (const auto& directory : agreeing) ReportProgress(options, DescribeLogEnd(*directory));
    ReportProgress(options, chosen.path() + " is used, because its log is the most up to date");
  }
  const bool has_majority = CheckMajority(directories, chosen, options);
  ASSIGN_OR_RETURN(ReplayedEtcd replayed, ReplayEtcdDirectory(chosen, options, scratch));
  replayed.state.is_complete = has_majority;
  WarnAboutFewerMembers(chosen, options);
  return std::move(replayed.state);
}

}  // namespace quorate::server
