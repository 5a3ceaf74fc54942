#include "server/etcd_switch/preflight.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "backup/etcd/live_copy.h"
#include "backup/etcd/reader.h"
#include "backup/restore/rebuild_report.h"
#include "backup/restore/scratch_directory.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "monitor/health/finding.h"
#include "monitor/health/host_probes.h"
#include "server/etcd_switch/key_comparison.h"
#include "server/etcd_switch/switch_files.h"

namespace quorate::server::etcd_switch {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kNewLogBytes = 80 << 20;    // The log's first segments and the reserves for a full disk.
constexpr std::uint64_t kFullDiskBytes = 16 << 20;  // With less free space, a disk counts as full.
constexpr std::uint64_t kRowOverheadBytes = 64;

// The conversion moves an entry named "wal" aside. It must not find out only then that this is impossible.
Status CheckLogFolderIsMovable(const std::string& data_dir) {
  const std::string folder = data_dir + "/wal";
  struct statx info = {};
  if (::statx(AT_FDCWD, folder.c_str(), AT_SYMLINK_NOFOLLOW, 0, &info) != 0 ||
      (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0) {
    return Status::Ok();
  }
  return Status::FailedPrecondition(folder +
                                    " is a mount point, and Quorate needs that name for its own log. Mount the disk "
                                    "elsewhere, and set --wal-dir to that place");
}

Status CheckFreeSpaceAt(const std::string& path, std::uint64_t needed_bytes) {
  const std::uint64_t free_bytes = DiskBytesFree(path);
  if (free_bytes >= needed_bytes) return Status::Ok();
  return Status::ResourceExhausted(
      health::Concat(free_bytes < kFullDiskBytes ? "the disk is full: " : "not enough disk space: ", path, " has ",
                     health::FormatBytes(static_cast<std::int64_t>(free_bytes)), " free, and needs ",
                     health::FormatBytes(static_cast<std::int64_t>(needed_bytes))));
}

std::uint64_t FileBytes(const std::string& path) {
  std::error_code error;
  const std::uint64_t bytes = fs::file_size(path, error);
  return error ? 0 : bytes;
}

// Opens a directory with a copy of the database and links to the other files, so that etcd's lock is not needed.
Result<std::unique_ptr<etcd_file::EtcdDirectory>> OpenLiveDirectory(const ServeConfig& config,
                                                                    const std::string& copy) {
  std::error_code error;
  const fs::path from = fs::absolute(config.data_dir, error) / "member/snap";
  const fs::path to = fs::path(copy) / "member/snap";
  fs::create_directories(to, error);
  RETURN_IF_ERROR(etcd_file::CopyLiveDatabase(from / "db", to / "db"));
  for (fs::directory_iterator at(from, error), end; !error && at != end; at.increment(error)) {
    if (at->path().filename() != "db") fs::create_symlink(at->path(), to / at->path().filename(), error);
    if (error) break;
  }
  if (error) return Status::Internal("cannot link the files of " + from.string() + ": " + error.message());
  return etcd_file::EtcdDirectory::Open(copy,
                                        config.wal_dir.empty() ? config.data_dir + "/member/wal" : config.wal_dir);
}

// After its conversion, the member opens the result and is elected. In a cluster, it then sends the data to another
// member, which loads it. Each of those two steps costs most of a conversion.
std::uint64_t EstimatePauseNs(std::uint64_t conversion_ns, std::uint64_t needed_bytes, bool is_alone,
                              const ServeConfig& config) {
  if (is_alone) return conversion_ns + conversion_ns / 4;
  const std::uint64_t data_bytes = (needed_bytes - kNewLogBytes) / 2;
  const std::uint64_t transfer_ns =
      config.snapshot_rate_bytes == 0 ? 0 : data_bytes / config.snapshot_rate_bytes * kSecond;
  return 3 * conversion_ns + transfer_ns + 2 * config.election_ns;
}

}  // namespace

Result<bool> IsLossAccepted() {
  const char* const text = std::getenv(kAcceptLossVariable);
  const Result<bool> accepted = ParseBoolValue(text == nullptr || *text == '\0' ? "false" : text);
  if (accepted.ok()) return *accepted;
  return Status::InvalidArgument(health::Concat(kAcceptLossVariable, ": ", accepted.status().message()));
}

Status CheckSwitchable(const etcd_file::EtcdDirectory& etcd, const ServeConfig& config) {
  RETURN_IF_ERROR(CheckLogFolderIsMovable(config.data_dir));
  RETURN_IF_ERROR(etcd.membership().status());
  const EtcdMembership& membership = *etcd.membership();
  if (std::ranges::binary_search(membership.removed, ReplicaId(etcd.log().member())) &&
      membership.previous_voters.empty())
    return Status::FailedPrecondition(config.data_dir + " belongs to an etcd member that was removed from its cluster");
  const std::string trusted = TrustedMember();
  const auto is_trusted = [&](const coord::MemberInfo& member) { return NameOf(member.id, membership) == trusted; };
  if (!trusted.empty() && std::ranges::none_of(membership.members, is_trusted))
    return Status::InvalidArgument(
        health::Concat(kTrustVariable, " names none of the members ", etcd_file::FormatVoters(membership)));

  ASSIGN_OR_RETURN(const bool accepts_loss, IsLossAccepted());
  if (accepts_loss) return Status::Ok();
  return etcd.RequireNoVersion2Keys(health::Concat("set ", kAcceptLossVariable, "=true until the member is switched"));
}

// The data exists twice for a while, as a snapshot and as a keyspace. The size of etcd's file would overstate it,
// because the file never shrinks.
std::uint64_t DiskBytesNeeded(const etcd_file::EtcdDirectory& etcd) {
  std::uint64_t data_bytes = 0;
  const auto add = [&data_bytes](auto /*key*/, std::string_view value) {
    data_bytes += kRowOverheadBytes + value.size();
    return Status::Ok();
  };
  const auto measure = [&]() -> Status {
    ASSIGN_OR_RETURN(const auto file, etcd_file::EtcdFileReader::Open(etcd.database()));
    for (const std::string& bucket : file->Buckets()) RETURN_IF_ERROR(file->Walk(bucket, add));
    return etcd.log().Read(etcd.applied(), add);
  };
  if (!measure().ok()) data_bytes = FileBytes(etcd.database());  // A damaged member may still receive a snapshot.
  return 2 * data_bytes + kNewLogBytes;
}

std::uint64_t DiskBytesFree(const std::string& path) {
  const health::DiskSpace space = health::DiskSpaceAt(path);
  return space.size_bytes == 0 ? INT64_MAX : space.free_bytes;
}

Status CheckFreeSpace(const ServeConfig& config, std::uint64_t needed_bytes) {
  RETURN_IF_ERROR(CheckFreeSpaceAt(config.data_dir, needed_bytes));
  return config.wal_dir.empty() ? Status::Ok() : CheckFreeSpaceAt(config.wal_dir, kNewLogBytes);
}

Result<DryRunReport> DryRun(const ServeConfig& config, const std::string& scratch) {
  const std::string database = config.data_dir + "/member/snap/db";
  if (FileBytes(database) == 0)
    return Status::NotFound("cannot read " + database + ": check --data-dir and your permissions");
  if (FileBytes(config.data_dir + "/proxy") != 0)
    return Status::FailedPrecondition("the switch of " + config.data_dir + " has already begun");
  DryRunReport report;
  report.free_bytes = health::DiskSpaceAt(config.data_dir).free_bytes;
  const ScratchDirectory temporary(scratch);
  env::AsioExecutor executor;
  RETURN_IF_ERROR(env::PosixDisk::Open(scratch, executor).status());  // Creates the folder for its owner only.
  // The scratch disk may be etcd's, which must not fill up.
  RETURN_IF_ERROR(CheckFreeSpaceAt(scratch, 2 * FileBytes(database) + kFullDiskBytes));
  const auto opened = OpenLiveDirectory(config, scratch + "/etcd");
  if (!opened.ok() && opened.status().code() != StatusCode::kDataLoss) return opened.status();
  report.verdict = opened.ok() ? CheckSwitchable(**opened, config) : opened.status();
  if (!report.verdict.ok()) return report;

  const etcd_file::EtcdDirectory& etcd = **opened;
  const env::PosixClock clock;
  const std::uint64_t start_ns = clock.MonotonicNs();
  report.needed_bytes = DiskBytesNeeded(etcd);
  if (report.free_bytes < report.needed_bytes) report.verdict = CheckFreeSpace(config, report.needed_bytes);
  if (!report.verdict.ok()) return report;
  RETURN_IF_ERROR(CheckFreeSpaceAt(scratch, report.needed_bytes));
  {
    const ScratchDirectory trial(scratch + "/trial");
    report.verdict = ConvertMember(etcd, config, trial.path()).status();
  }
  if (!report.verdict.ok()) return report;
  report.pause_ns = EstimatePauseNs(clock.MonotonicNs() - start_ns, report.needed_bytes,
                                    etcd.membership()->Voters().size() == 1, config);
  report.verdict = CheckFreeSpace(config, report.needed_bytes);
  return report;
}

}  // namespace quorate::server::etcd_switch
