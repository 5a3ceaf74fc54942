#include "backup/restore/backup_identity.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "backup/etcd/state.h"
#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "base/time_units.h"

namespace quorate::server {
namespace {

Result<replica::SnapshotHeader> ReadFirstHeader(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  replica::SnapshotReader reader({}, /*keep_rows=*/false);
  std::string piece(replica::kSnapshotAlignment, '\0');
  for (;;) {
    file.read(piece.data(), std::ssize(piece));
    if (!file && !file.eof()) return Status::NotFound(path + ": cannot be opened or read: " + std::strerror(errno));
    const Status read = file.gcount() == 0 ? reader.Finish() : reader.Add(piece.substr(0, file.gcount()));
    if (const std::optional<replica::SnapshotHeader>& header = reader.header()) return *header;
    if (!read.ok()) return Status(read.code(), path + ": " + read.message());
  }
}

std::int64_t TimeWithoutContent(const std::filesystem::path& path, const struct stat& file) {
  constexpr std::int64_t kNsPerSecond = kSecond;
  std::tm time{};
  const bool is_dated = ::strptime(path.filename().c_str(), "quorate-%Y%m%dT%H%M%S", &time) != nullptr;
  const std::int64_t seconds = is_dated ? ::timegm(&time) : file.st_mtime;
  // The end of the second, so that a damaged file does not seem older than a backup from the same second.
  return (std::clamp<std::int64_t>(seconds, 0, INT64_MAX / kNsPerSecond - 1) + 1) * kNsPerSecond - 1;
}

bool HasEtcdFormat(const BackupFile& file) {
  return file.identity.ok() && file.identity->created_ns == 0;
}

// etcd's format has no time, so the revision tells which of those files is the newest.
Result<std::string> NewestEtcdFile(const std::vector<BackupFile>& files) {
  std::pair<Revision, std::string> newest;
  for (const BackupFile& file : files) {
    if (!HasEtcdFormat(file)) continue;
    ASSIGN_OR_RETURN(const auto state, etcd_file::EtcdState::Open(file.path));
    newest = std::max(newest, {state->header().revision, file.path});
  }
  return newest.second;
}

// Sets `series` and `separates_series` by the rules in the header. REQUIRES: `files` are sorted newest first.
void DivideIntoSeries(std::vector<BackupFile>* files) {
  constexpr std::size_t kEtcdSeries = 0;  // etcd's format records nothing that tells histories apart.
  std::size_t next_series = kEtcdSeries + 1;
  std::map<std::tuple<ClusterId, GroupId, std::uint64_t>, BackupFile*> oldest_so_far;
  for (BackupFile& file : *files) {
    if (HasEtcdFormat(file)) file.series = kEtcdSeries;
    if (!file.header) continue;

    // The id of a space is unique among all clusters, and old versions did not record the cluster beside it.
    const replica::SnapshotHeader& header = *file.header;
    const ClusterId cluster = header.group == coord::kSystemGroup ? header.cluster : ClusterId();
    BackupFile* const newer = std::exchange(oldest_so_far[{cluster, header.group, header.history}], &file);
    if (newer != nullptr && header.history == 0) {
      const replica::SnapshotHeader& later = newer->header.value();
      newer->separates_series = later.meta.last < header.meta.last || later.revision < header.revision;
    }
    if (newer == nullptr || newer->separates_series) {
      file.series = next_series++;
    } else {
      file.series = newer->series;
    }
  }
}

bool IsOfCluster(const BackupFile& file) {
  return file.header ? file.header->group == coord::kSystemGroup : HasEtcdFormat(file);
}

}  // namespace

BackupIdentity BackupIdentity::OfSnapshot(const replica::SnapshotHeader& header) {
  BackupIdentity identity;
  if (header.cluster.value != header.group.value) identity.cluster = header.cluster;
  identity.history = header.history;
  identity.created_ns = std::max<std::int64_t>(header.created_wall_ns, 1);
  identity.spaces[header.group] = header.group == coord::kSystemGroup ? std::string(coord::kDefaultSpace)
                                                                      : "with the id " + Hex(header.group.value);
  return identity;
}

bool BackupIdentity::has_default() const {
  return spaces.contains(coord::kSystemGroup);
}

std::vector<std::string> BackupIdentity::SpaceNames() const {
  std::vector<std::string> names;
  names.reserve(spaces.size());
  for (const auto& [group, name] : spaces) names.push_back(name);
  std::sort(names.begin() + (has_default() ? 1 : 0), names.end());
  return names;
}

std::string BackupIdentity::ToString() const {
  if (created_ns == 0) return "one space in etcd's format, which records neither the cluster nor the time";
  return (cluster ? "cluster " + Hex(cluster.value) : "an unknown cluster") +
         (history == 0 ? "" : " (history " + Hex(history) + ")") + " at " + FormatTime(created_ns) +
         (spaces.size() == 1 ? ", only the space " : ", the spaces ") + AbbreviateNames(SpaceNames()) +
         (inconsistent ? "; the spaces may NOT be consistent with each other" : "");
}

Result<BackupIdentity> ReadBackupIdentity(const std::string& path) {
  BackupIdentity identity;
  ASSIGN_OR_RETURN(const std::vector<SpaceFilePart> parts, ReadSpaceFileParts(path));
  if (parts.empty() && etcd_file::EtcdFileReader::Recognizes(path)) {
    identity.spaces[coord::kSystemGroup] = coord::kDefaultSpace;
    return identity;
  }
  ASSIGN_OR_RETURN(const replica::SnapshotHeader header, ReadFirstHeader(path));
  identity = BackupIdentity::OfSnapshot(header);
  if (!parts.empty()) identity.spaces.clear();
  for (const SpaceFilePart& part : parts) {
    identity.spaces[part.space ? part.space->group : coord::kSystemGroup] = part.name();
    identity.inconsistent = part.inconsistent;
  }
  if (!parts.empty()) return identity;
  if (std::error_code error;
      std::filesystem::file_size(path, error) % replica::kSnapshotAlignment != replica::kSnapshotDigestBytes)
    return Status::DataLoss(path + ": damaged or cut off at its end");
  return identity;
}

bool IsBackupFile(const std::string& path) {
  if (std::error_code ignored; etcd_file::EtcdFileReader::Recognizes(path))
    return std::filesystem::file_size(path, ignored) % replica::kSnapshotAlignment == replica::kSnapshotDigestBytes;
  return ReadFirstHeader(path).ok();
}

Result<std::vector<BackupFile>> ListBackupFiles(const std::string& folder) {
  std::vector<BackupFile> files;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end; entry.increment(error)) {
    const std::filesystem::path& path = entry->path();
    struct stat status {};
    const bool is_backup = path.extension() == ".snap" || path.extension() == ".db";
    if (!is_backup || ::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) continue;
    BackupFile& file = files.emplace_back(BackupFile{path, ReadBackupIdentity(path)});
    const Result<replica::SnapshotHeader> header = ReadFirstHeader(path);
    if (header.ok()) file.header = *header;
    file.time_ns = header.ok() ? header->created_wall_ns : TimeWithoutContent(path, status);
  }
  if (error) return Status::NotFound(folder + ": " + error.message());
  std::ranges::sort(files, std::greater(), [](const BackupFile& file) { return std::tie(file.time_ns, file.path); });
  DivideIntoSeries(&files);
  return files;
}

std::vector<std::string> DescribeHistories(const std::vector<BackupFile>& files) {
  const bool has_cluster = std::ranges::any_of(files, IsOfCluster);
  std::vector<std::string> lines;
  std::set<std::size_t> described;
  for (const BackupFile& file : files) {
    if (!file.series || IsOfCluster(file) != has_cluster || !described.insert(*file.series).second) continue;
    const auto count = std::ranges::count(files, file.series, &BackupFile::series);
    std::string line = absl::StrCat(file.path, count == 1 ? "" : absl::StrCat(" and ", count - 1, " older"), ": ");
    if (file.header) absl::StrAppend(&line, "revision ", file.header->revision, " of ");
    lines.push_back(line + (file.identity.ok() ? file.identity->ToString() : "a damaged backup"));
  }
  return lines;
}

Result<NewestBackup> FindNewestBackup(const std::string& path) {
  if (std::error_code ignored; !std::filesystem::is_directory(path, ignored)) return NewestBackup{path};
  ASSIGN_OR_RETURN(std::vector<BackupFile> files, ListBackupFiles(path));
  std::erase_if(files, [](const BackupFile& file) { return !file.path.ends_with(".snap"); });
  if (files.empty()) return Status::NotFound("there is no backup in " + path + ": it has no *.snap file");

  NewestBackup newest{"", DescribeHistories(files)};
  std::ranges::stable_partition(
      files, [](const BackupFile& file) { return !file.identity.ok() || file.identity->has_default(); });
  newest.path = files.front().path;
  if (HasEtcdFormat(files.front())) {
    ASSIGN_OR_RETURN(newest.path, NewestEtcdFile(files));
  }
  return newest;
}

Result<std::string> ChooseBackup(const std::string& path) {
  ASSIGN_OR_RETURN(const NewestBackup newest, FindNewestBackup(path));
  if (newest.histories.size() <= 1) return newest.path;
  return Status::FailedPrecondition(
      absl::StrCat(path, " has backups of several histories, and the newest may not have your data:\n  ",
                   absl::StrJoin(newest.histories, "\n  "), "\nName one of these files instead of the folder"));
}

}  // namespace quorate::server
