// Implements ReadDataDirectory, which gather.h declares.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sstream>
#include <system_error>
#include <vector>

#include "cli/admin/doctor/gather.h"
#include "monitor/health/host_probes.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"

namespace quorate::cli::doctor {
namespace {

namespace fs = std::filesystem;

// Tests the lock itself, because the process id in the file may be stale or belong to a container.
bool IsFileLocked(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  const bool locked = ::flock(file, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  ::close(file);
  return locked;
}

bool IsOwnedByRoot(const fs::path& path) {
  struct stat file {};
  return ::stat(path.c_str(), &file) == 0 && file.st_uid == 0;
}

// Returns a root-owned file in a directory that root does not own, or an empty string. Such a file shows that the
// member was once started as root.
std::string FindRootOwnedFile(const std::string& directory) {
  if (IsOwnedByRoot(directory)) return "";
  std::error_code error;
  fs::recursive_directory_iterator entry(directory, fs::directory_options::skip_permission_denied, error);
  for (; !error && entry != fs::recursive_directory_iterator(); entry.increment(error)) {
    if (entry->path().filename() != "lost+found" && IsOwnedByRoot(entry->path())) return entry->path();
  }
  return "";
}

// Segments are allocated whole. Only the last two matter, because the newest one may be prepared and still empty.
bool HasShortSegment(const std::string& directory) {
  constexpr std::uintmax_t kSegmentBytes = 16 << 20;
  std::vector<fs::path> segments;
  std::error_code error;
  fs::directory_iterator entry(directory + "/wal", error);
  for (; !error && entry != fs::directory_iterator(); entry.increment(error)) {
    if (entry->path().extension() == ".segment") segments.push_back(entry->path());
  }
  std::ranges::sort(segments, std::greater<>());
  segments.resize(std::min<std::size_t>(segments.size(), 2));
  return std::ranges::any_of(segments,
                             [&error](const fs::path& path) { return fs::file_size(path, error) < kSegmentBytes; });
}

LocalMember::State ReadIdentity(const std::string& directory, LocalMember* local) {
  using State = LocalMember::State;
  std::error_code error;
  const bool has_log = !fs::is_empty(directory + "/wal", error) && !error;
  const std::ifstream file(directory + "/cluster", std::ios::binary);
  if (!file) {
    const int reason = errno;
    local->error = reason == ENOENT ? "it has a log, but no file \"cluster\"" : std::strerror(reason);
    if (reason != ENOENT) return State::kUnreadable;
    if (!health::FindArchiveFolder(directory).empty()) return State::kRolledBack;
    if (!has_log && fs::exists(directory + "/member/snap/db", error)) return State::kEtcd;
    return has_log ? State::kDamaged : State::kEmpty;
  }
  std::ostringstream content;
  content << file.rdbuf();
  const Result<server::ClusterFile> cluster = server::DecodeClusterFile(content.str());
  if (!cluster.ok()) {
    local->error = cluster.status().message();
    return State::kDamaged;
  }
  health::HealthReport& report = local->report;
  report.cluster = cluster->cluster;
  report.id = cluster->self;
  for (const server::Member& member : cluster->members) {
    health::MemberStatus& entry = report.members.emplace_back();
    entry.id = member.id;
    entry.name = member.name;
    entry.peer_url = member.peer.ToString();
    if (member.id == cluster->self) report.name = member.name;
  }
  std::sort(report.members.begin(), report.members.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  if (std::error_code ignored; fs::exists(directory + "/" + server::kRolledBackMarker, ignored)) {
    local->error = "was refused by a peer as outdated";
    return State::kOutdated;
  }
  if (HasShortSegment(directory) || (!local->running && health::HasLostEndOfLog(directory))) {
    local->error = "has a truncated log";
    return State::kOutdated;
  }
  if (has_log || !cluster->log_exists || error == std::errc::permission_denied) return State::kIntact;
  local->error = "its log directory \"wal\" is missing";
  return State::kDamaged;
}

}  // namespace

LocalMember ReadDataDirectory(const std::string& path) {
  LocalMember local;
  local.report.name = "this machine's member";
  local.report.data_dir = path;
  local.report.disk = health::DiskSpaceAt(path);
  local.running = IsFileLocked(path + "/lock");
  local.root_owned_file = FindRootOwnedFile(path);
  local.state = ReadIdentity(path, &local);
  return local;
}

}  // namespace quorate::cli::doctor
