#include "node/directory/data_archive.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/quantities.h"

namespace quorate::server {
namespace {

constexpr std::string_view kArchivePrefix = "set-back-";
// The name prefixes of the files that a node creates. Other entries, such as lost+found or a user's files, are not
// moved.
constexpr std::array<std::string_view, 8> kDataFilePrefixes = {"cluster", "peers",    "lives",     "starts",
                                                               "wal",     "keyspace", "snapshots", "zoo-servers"};

// Returns N for "set-back-N", and 0 for any other name.
std::uint64_t ArchiveNumber(std::string_view name) {
  if (!name.starts_with(kArchivePrefix)) return 0;
  return ParseInteger<std::uint64_t>(name.substr(kArchivePrefix.size())).value_or(0);
}

std::string ArchiveFolder(std::uint64_t number) {
  return std::string(kArchivePrefix) + std::to_string(number);
}

std::uint64_t NewestArchiveNumber(const std::vector<std::string>& names) {
  std::uint64_t newest = 0;
  for (const std::string& name : names) newest = std::max(newest, ArchiveNumber(name));
  return newest;
}

Status MoveDataFiles(env::Disk& disk, const std::string& from, const std::string& to) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(from));
  const auto join_path = [](const std::string& folder, const std::string& name) {
    return folder.empty() ? name : folder + "/" + name;
  };
  for (const std::string& name : names) {
    const bool is_data_file = std::any_of(kDataFilePrefixes.begin(), kDataFilePrefixes.end(),
                                          [&](std::string_view prefix) { return name.starts_with(prefix); });
    if (is_data_file) RETURN_IF_ERROR(disk.Rename(join_path(from, name), join_path(to, name)));
  }
  RETURN_IF_ERROR(disk.SyncDirectory(to));
  return disk.SyncDirectory(from);
}

}  // namespace

Result<std::string> BeginArchive(env::Disk& disk, const std::string& cluster_file) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(""));
  const std::string folder = ArchiveFolder(NewestArchiveNumber(names) + 1);
  RETURN_IF_ERROR(disk.CreateDirectory(folder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  RETURN_IF_ERROR(disk.Rename(cluster_file, folder + "/" + cluster_file));
  RETURN_IF_ERROR(disk.SyncDirectory(folder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  return folder;
}

Result<std::optional<std::string>> FinishArchive(env::Disk& disk, const std::string& cluster_file) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(""));
  const std::string folder = ArchiveFolder(NewestArchiveNumber(names));
  if (!disk.Exists(folder + "/" + cluster_file)) return std::optional<std::string>();
  RETURN_IF_ERROR(MoveDataFiles(disk, "", folder));
  return std::optional(folder);
}

bool HasArchive(const env::Disk& disk) {
  const Result<std::vector<std::string>> names = disk.List("");
  return names.ok() && NewestArchiveNumber(*names) != 0;
}

Status CreateEmptyArchive(env::Disk& disk) {
  RETURN_IF_ERROR(disk.CreateDirectory(ArchiveFolder(1)));
  return disk.SyncDirectory("");
}

bool IsArchiveFolder(const std::string& name) {
  return ArchiveNumber(name) != 0;
}

Result<std::optional<std::string>> FinishRecovery(env::Disk& disk) {
  const std::string staging = std::string(kRecoveryFolder) + "/.arriving";  // Exists once the old files are moved out.
  if (disk.Exists(kRecoveredDirectory)) {
    RETURN_IF_ERROR(MoveDataFiles(disk, "", kRecoveryFolder));
    RETURN_IF_ERROR(disk.Rename(kRecoveredDirectory, staging));
  }
  if (!disk.Exists(staging)) return std::optional<std::string>();
  RETURN_IF_ERROR(disk.SyncDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(MoveDataFiles(disk, staging, ""));
  std::string folder;
  for (int number = 1; folder.empty() || disk.Exists(folder); ++number)
    folder = "before-recovery-" + std::to_string(number);
  RETURN_IF_ERROR(disk.Rename(kRecoveryFolder, folder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  return std::optional(folder);
}

}  // namespace quorate::server
