#include "server/switching/preflight.h"

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>

#include "backup/restore/rebuild_report.h"
#include "backup/restore/scratch_directory.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "env/posix/tcp_dial.h"
#include "monitor/health/finding.h"
#include "monitor/health/host_probes.h"

namespace quorate::server::switching {
namespace {

constexpr std::uint64_t kNewLogBytes = 80 << 20;  // The log's first segments and the reserves for a full disk.

// The member's directory may not exist yet. It is then created on the file system of its parent.
std::string ExistingPartOf(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored) ? path : std::filesystem::path(path).parent_path().string();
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

// Fills in the report for a log that has opened.
Status ConvertOnTrial(const OldServer& old_server, const OldServer::Log& log, const ServeConfig& config,
                      const std::string& scratch, DryRunReport* report) {
  const env::PosixClock clock;
  const std::uint64_t start_ns = clock.MonotonicNs();
  report->needed_bytes = DiskBytesNeeded(old_server);
  report->verdict = CheckFreeSpace(config, report->needed_bytes);
  if (report->free_bytes < report->needed_bytes && !report->verdict.ok()) return Status::Ok();
  RETURN_IF_ERROR(CheckFreeSpaceAt(scratch, report->needed_bytes));

  const ScratchDirectory trial(scratch + "/trial");
  Result<Conversion> conversion = old_server.Convert(trial.path(), /*as_new_cluster=*/false);
  if (!conversion.ok()) {
    report->verdict = conversion.status();
    return Status::Ok();
  }
  report->claims = std::move(conversion->claims);
  report->pause_ns = EstimatePauseNs(clock.MonotonicNs() - start_ns, report->needed_bytes,
                                     log.summary.membership.Voters().size() == 1, config);
  return Status::Ok();
}

}  // namespace

Result<bool> IsLossAccepted() {
  const char* const text = std::getenv(kAcceptLossVariable);
  const Result<bool> accepted = ParseBoolValue(text == nullptr || *text == '\0' ? "false" : text);
  if (accepted.ok()) return *accepted;
  return Status::InvalidArgument(health::Concat(kAcceptLossVariable, ": ", accepted.status().message()));
}

bool AcceptsConnections(const HostPort& address) {
  env::AsioExecutor executor;
  std::optional<bool> connected;
  const auto dial = env::TcpDial::Start(executor.context(), executor, address, 3 * kSecond,
                                        [&connected](env::TcpDial::Outcome outcome, const auto&, const auto&) {
                                          connected = outcome == env::TcpDial::Outcome::kConnected;
                                        });
  while (!connected) executor.RunUntil([&connected] { return connected.has_value(); }, kSecond);
  return *connected;
}

// The data exists twice for a while, as a snapshot and as a keyspace.
std::uint64_t DiskBytesNeeded(const OldServer& old_server) {
  return 2 * old_server.DataBytes() + kNewLogBytes;
}

std::uint64_t DiskBytesFree(const std::string& path) {
  const health::DiskSpace space = health::DiskSpaceAt(ExistingPartOf(path));
  return space.size_bytes == 0 ? INT64_MAX : space.free_bytes;
}

Status CheckFreeSpaceAt(const std::string& path, std::uint64_t needed_bytes) {
  const std::uint64_t free_bytes = DiskBytesFree(path);
  if (free_bytes >= needed_bytes) return Status::Ok();
  return Status::ResourceExhausted(
      health::Concat(free_bytes < kFullDiskBytes ? "the disk is full: " : "not enough disk space: ", path, " has ",
                     health::FormatBytes(static_cast<std::int64_t>(free_bytes)), " free, and needs ",
                     health::FormatBytes(static_cast<std::int64_t>(needed_bytes))));
}

Status CheckFreeSpace(const ServeConfig& config, std::uint64_t needed_bytes) {
  RETURN_IF_ERROR(CheckFreeSpaceAt(config.data_dir, needed_bytes));
  return config.wal_dir.empty() ? Status::Ok() : CheckFreeSpaceAt(config.wal_dir, kNewLogBytes);
}

Result<DryRunReport> DryRun(const ServeConfig& config, const std::string& scratch) {
  const ScratchDirectory temporary(scratch);
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const auto empty_disk, env::PosixDisk::Open(scratch, executor));  // It is for its owner only.
  const auto own_disk = env::PosixDisk::OpenReadOnly(config.data_dir, executor);
  const env::Disk& disk = own_disk.ok() ? **own_disk : *empty_disk;
  const std::unique_ptr<OldServer> old_server = OldServerOf(config);
  if (!config.uses_etcd_flags && (!old_server->HoldsData(disk) || disk.Exists("cluster"))) return DryRunReport();
  if (old_server->IsLockedOut(disk))
    return Status::FailedPrecondition("the switch of " + old_server->Describe().directory + " has already begun");

  DryRunReport report;
  report.free_bytes = DiskBytesFree(config.data_dir);
  const Result<OldServer::Log> log = old_server->OpenWhileRunning(scratch);
  const StatusCode code = log.status().code();
  if (code == StatusCode::kUnavailable || code == StatusCode::kResourceExhausted) return log.status();
  report.verdict = log.status();
  if (log.ok()) RETURN_IF_ERROR(ConvertOnTrial(*old_server, *log, config, scratch, &report));
  return report;
}

}  // namespace quorate::server::switching
