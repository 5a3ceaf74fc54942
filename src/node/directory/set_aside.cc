#include "node/directory/set_aside.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <string_view>
#include <vector>

namespace quorate::server {
namespace {

constexpr std::string_view kPrefix = "set-back-";
// What a member makes, and what begins like it. A file system's own things, and a user's, stay where they are.
constexpr std::array<std::string_view, 7> kOurs = {"cluster", "peers",    "lives",    "starts",
                                                   "wal",     "keyspace", "snapshots"};

// 0: no such folder.
std::uint64_t NumberOf(std::string_view name) {
  std::uint64_t number = 0;
  if (!name.starts_with(kPrefix)) return 0;
  name.remove_prefix(kPrefix.size());
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  return error == std::errc() && end == name.data() + name.size() ? number : 0;
}

std::string Folder(std::uint64_t number) {
  return std::string(kPrefix) + std::to_string(number);
}

std::uint64_t Newest(const std::vector<std::string>& names) {
  std::uint64_t newest = 0;
  for (const std::string& name : names) newest = std::max(newest, NumberOf(name));
  return newest;
}

Status MoveOurs(env::Disk& disk, const std::string& from, const std::string& to) {
  const Result<std::vector<std::string>> names = disk.List(from);
  if (!names.ok()) return names.status();
  const auto in = [](const std::string& folder, const std::string& name) {
    return folder.empty() ? name : folder + "/" + name;
  };
  for (const std::string& name : *names) {
    const bool ours =
        std::any_of(kOurs.begin(), kOurs.end(), [&](std::string_view one) { return name.starts_with(one); });
    if (ours) RETURN_IF_ERROR(disk.Rename(in(from, name), in(to, name)));
  }
  RETURN_IF_ERROR(disk.SyncDirectory(to));
  return disk.SyncDirectory(from);
}

}  // namespace

Result<std::string> BeginSetAside(env::Disk& disk, const std::string& cluster_file) {
  const Result<std::vector<std::string>> names = disk.List("");
  if (!names.ok()) return names.status();
  const std::string folder = Folder(Newest(*names) + 1);
  RETURN_IF_ERROR(disk.CreateDirectory(folder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  RETURN_IF_ERROR(disk.Rename(cluster_file, folder + "/" + cluster_file));
  RETURN_IF_ERROR(disk.SyncDirectory(folder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  return folder;
}

Result<std::optional<std::string>> FinishSetAside(env::Disk& disk, const std::string& cluster_file) {
  const Result<std::vector<std::string>> names = disk.List("");
  if (!names.ok()) return names.status();
  const std::string folder = Folder(Newest(*names));
  if (!disk.Exists(folder + "/" + cluster_file)) return std::optional<std::string>();
  RETURN_IF_ERROR(MoveOurs(disk, "", folder));
  return std::optional(folder);
}

Result<std::optional<std::string>> FinishRecovery(env::Disk& disk) {
  const std::string arriving = std::string(kRecoveryFolder) + "/.arriving";  // the old content is out of the way
  if (disk.Exists(kRecoveredDirectory)) {
    RETURN_IF_ERROR(MoveOurs(disk, "", kRecoveryFolder));
    RETURN_IF_ERROR(disk.Rename(kRecoveredDirectory, arriving));
  }
  if (!disk.Exists(arriving)) return std::optional<std::string>();
  RETURN_IF_ERROR(disk.SyncDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(MoveOurs(disk, arriving, ""));
  std::string folder;
  for (int number = 1; folder.empty() || disk.Exists(folder); ++number)
    folder = "before-recovery-" + std::to_string(number);
  RETURN_IF_ERROR(disk.Rename(kRecoveryFolder, folder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  return std::optional(folder);
}

}  // namespace quorate::server
