#include "backup/restore/backup_identity.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <tuple>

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

}  // namespace

BackupIdentity BackupIdentity::OfSnapshot(const replica::SnapshotHeader& header) {
  BackupIdentity identity;
  if (header.cluster.value != header.group.value) identity.cluster = header.cluster;
  identity.last_index = header.meta.last;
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
  return (cluster ? "cluster " + Hex(cluster.value) : "an unknown cluster") + " at " + FormatTime(created_ns) +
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

Result<std::vector<BackupFile>> ListBackupFiles(const std::string& folder) {
  std::vector<BackupFile> files;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end; entry.increment(error)) {
    const std::filesystem::path& path = entry->path();
    struct stat status {};
    const bool is_backup = path.extension() == ".snap" || path.extension() == ".db";
    if (!is_backup || ::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) continue;
    BackupFile& file = files.emplace_back(BackupFile{path, ReadBackupIdentity(path)});
    const Result<replica::SnapshotHeader> header = ReadFirstHeader(path);  // A damaged file may still have its time.
    file.time_ns = header.ok() ? header->created_wall_ns : TimeWithoutContent(path, status);
  }
  if (error) return Status::NotFound(folder + ": " + error.message());
  std::ranges::sort(files, std::greater(), [](const BackupFile& file) { return std::tie(file.time_ns, file.path); });
  return files;
}

Result<std::string> ChooseBackup(const std::string& path) {
  if (std::error_code ignored; !std::filesystem::is_directory(path, ignored)) return path;
  ASSIGN_OR_RETURN(std::vector<BackupFile> files, ListBackupFiles(path));
  std::erase_if(files, [](const BackupFile& file) { return !file.path.ends_with(".snap"); });
  if (files.empty()) return Status::NotFound("there is no backup in " + path + ": it has no *.snap file");
  std::ranges::stable_partition(
      files, [](const BackupFile& file) { return !file.identity.ok() || file.identity->has_default(); });
  return HasEtcdFormat(files.front()) ? NewestEtcdFile(files) : files.front().path;
}

}  // namespace quorate::server
