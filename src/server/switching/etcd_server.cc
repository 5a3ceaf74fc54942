// Implements OldServer for etcd, whose data directory is also the member's. etcd's own files in member/ are only read.
// etcd refuses to start if its directory has both "member" and a file named "proxy".
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "backup/etcd/etcd_directory.h"
#include "backup/etcd/live_copy.h"
#include "backup/etcd/reader.h"
#include "backup/restore/etcd_replay.h"
#include "backup/restore/rebuild_report.h"
#include "backup/restore/scratch_directory.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/reason.h"
#include "coord/session/record.h"
#include "env/posix/posix_clock.h"
#include "monitor/health/finding.h"
#include "node/directory/data_directory.h"
#include "node/directory/sealed_file.h"
#include "server/switching/etcd_peer_monitor.h"
#include "server/switching/key_comparison.h"
#include "server/switching/old_server.h"
#include "server/switching/preflight.h"
#include "server/switching/switch_files.h"

namespace quorate::server::switching {
namespace {

namespace fs = std::filesystem;

constexpr char kBlockerFile[] = "proxy";
constexpr std::string_view kBlockerText =
    "This member was switched from etcd to Quorate, and this file makes etcd refuse to start.\n"
    "The files in member/ lack every write since the switch. Before you delete this file, read\n"
    "\"Go back\" in docs/guide/from-etcd.md.\n";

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

Result<std::vector<RenewedClaim>> LeasesOf(ReplayMachine& machine) {
  std::vector<RenewedClaim> leases;
  const auto visit = [&leases](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      if (row.table != static_cast<std::uint8_t>(store::Table::kSession))
        return Status(StatusCode::kCancelled, "the remaining rows are not needed", Reason::kEndOfWalk);
      if (const std::optional<coord::SessionRecord> lease = coord::DecodeSession(row.value.view()))
        leases.push_back({"lease " + Hex(Reader(row.key).GetOrdered64(), 16), lease->ttl_ms * kMillisecond});
    }
    return Status::Ok();
  };
  const Status walked = machine.Walk(visit, store::Table::kSession);
  if (walked.reason() != Reason::kEndOfWalk) RETURN_IF_ERROR(walked);
  return leases;
}

class EtcdServer final : public OldServer {
 public:
  explicit EtcdServer(const ServeConfig& config) : config_(config) {}

  Description Describe() const override {
    return {.kind = SwitchPoint::From::kEtcd,
            .name = "etcd",
            .directory = config_.data_dir,
            .lock_out_file = kBlockerFile,
            .way_back = "See \"Go back\" in docs/guide/from-etcd.md",
            .rejoin_advice =
                "To join the cluster again, empty the directory, and start with a flag that names the other members, "
                "or this one founds a second cluster"};
  }
  bool HoldsData(const env::Disk& disk) const override { return HoldsEtcdData(disk); }
  bool IsLockedOut(const env::Disk& disk) const override { return disk.Exists(kBlockerFile); }
  bool RunsAt(const HostPort& peer, const std::shared_ptr<env::TlsContext>& tls) const override {
    return RunsEtcd(peer, tls);
  }

  Result<Log> Open() override {
    ASSIGN_OR_RETURN(etcd_, etcd_file::EtcdDirectory::Open(config_.data_dir, config_.wal_dir));
    return CheckAndDescribeLog();
  }

  Result<Log> OpenWhileRunning(const std::string& scratch) override {
    const std::string database = config_.data_dir + "/member/snap/db";
    if (FileBytes(database) == 0)
      return Status::Unavailable("cannot read " + database + ": check --data-dir and your permissions");
    // The scratch disk may be etcd's, which must not fill up.
    RETURN_IF_ERROR(CheckFreeSpaceAt(scratch, 2 * FileBytes(database) + kFullDiskBytes));

    auto opened = OpenLiveDirectory(config_, scratch + "/etcd");
    if (!opened.ok() && opened.status().code() != StatusCode::kDataLoss)
      return Status::Unavailable(opened.status().message());
    ASSIGN_OR_RETURN(etcd_, std::move(opened));
    return CheckAndDescribeLog();
  }

  Status LockOut(env::Disk& disk) override {
    return IsLockedOut(disk) ? Status::Ok() : WriteWhole(disk, kBlockerFile, kBlockerText);
  }

  // The size of etcd's file would overstate the data, because the file never shrinks.
  std::uint64_t DataBytes() const override {
    std::uint64_t data_bytes = 0;
    const auto add = [&data_bytes](auto /*key*/, std::string_view value) {
      data_bytes += kRowOverheadBytes + value.size();
      return Status::Ok();
    };
    const auto measure = [&]() -> Status {
      ASSIGN_OR_RETURN(const auto file, etcd_file::EtcdFileReader::Open(etcd_->database()));
      for (const std::string& bucket : file->Buckets()) RETURN_IF_ERROR(file->Walk(bucket, add));
      return etcd_->log().Read(etcd_->applied(), add);
    };
    // A damaged member may still receive a snapshot.
    return measure().ok() ? data_bytes : FileBytes(etcd_->database());
  }

  Result<Conversion> Convert(const std::string& folder, bool as_new_cluster) const override {
    ASSIGN_OR_RETURN(RestoreOptions options,
                     as_new_cluster ? OptionsForNewCluster()
                                    : OptionsForOwner(Summary(), SwitchPoint::From::kEtcd, Cluster(), config_));
    options.progress = [](const std::string& line) { LogInfo(line); };
    const ScratchDirectory scratch(folder + "/replay");
    RETURN_IF_ERROR(CreateScratchFolder(folder, scratch.path()));
    ASSIGN_OR_RETURN(ReplayedEtcd replayed, ReplayEtcdDirectory(*etcd_, options, scratch.path()));

    const auto is_corrupt = [](const coord::Alarm& alarm) { return alarm.type == coord::AlarmType::kCorrupt; };
    if (std::ranges::any_of(replayed.alarms, is_corrupt) && !config_.force_new_cluster) {
      return Status::FailedPrecondition(
          "etcd has raised the alarm CORRUPT, and a switch could copy the damage to all members. Repair the cluster "
          "with etcd first");
    }
    ASSIGN_OR_RETURN(std::vector<RenewedClaim> leases, LeasesOf(*replayed.machine));
    RETURN_IF_ERROR(WriteConverted(std::move(replayed.state), replayed.machine, Summary(), std::move(options), folder));
    return Conversion{std::move(replayed.digest), std::move(leases)};
  }

  bool LearnFrom(const std::vector<SwitchState>&) override { return false; }  // etcd's log has all addresses.

  // A directory that etcdutl has restored can have the ids of a running cluster. As a latecomer, it would silently drop
  // the restored data. It has a snapshot file, but no entry of a leader.
  Status CheckMayJoin(const env::Disk& disk, const LogSummary& chosen) const override {
    const Result<std::vector<std::string>> files = disk.List("member/snap");
    const auto is_snapshot = [](const std::string& name) { return name.ends_with(".snap"); };
    if (etcd_->end().term > 1 || chosen.end.term <= 1 || !files.ok() || std::ranges::none_of(*files, is_snapshot))
      return Status::Ok();
    return Status::FailedPrecondition(
        etcd_->path() +
        " was restored from a snapshot, but the other members run with other data. To restore the cluster, stop all "
        "members, and restore each of them before you start any");
  }

  std::string DescribeRecord(store::RecordKey at) const override { return etcd_->DescribeRecord(at); }

 private:
  ClusterId Cluster() const { return ClusterId(etcd_->log().cluster()); }
  LogSummary Summary() const { return {ReplicaId(etcd_->log().member()), etcd_->end(), *etcd_->membership()}; }

  Result<Log> CheckAndDescribeLog() const {
    RETURN_IF_ERROR(CheckLogFolderIsMovable(config_.data_dir));
    RETURN_IF_ERROR(etcd_->membership().status());
    const LogSummary log = Summary();
    const EtcdMembership& membership = log.membership;
    if (std::ranges::binary_search(membership.removed, log.owner) && membership.previous_voters.empty()) {
      return Status::FailedPrecondition(config_.data_dir +
                                        " belongs to an etcd member that was removed from its cluster");
    }

    const std::string trusted = TrustedMember();
    const auto is_trusted = [&](const coord::MemberInfo& member) { return NameOf(member.id, membership) == trusted; };
    if (!trusted.empty() && std::ranges::none_of(membership.members, is_trusted)) {
      return Status::InvalidArgument(
          health::Concat(kTrustVariable, " names none of the members ", etcd_file::FormatVoters(membership)));
    }

    ASSIGN_OR_RETURN(const bool accepts_loss, IsLossAccepted());
    const std::string how_to_accept = health::Concat("set ", kAcceptLossVariable, "=true until the member is switched");
    if (!accepts_loss) RETURN_IF_ERROR(etcd_->RequireNoVersion2Keys(how_to_accept));
    return Log{Cluster(), log, etcd_->committed()};
  }

  // For --force-new-cluster. The result is the same as that of `quorate recover`.
  Result<RestoreOptions> OptionsForNewCluster() const {
    const LogSummary log = Summary();
    ASSIGN_OR_RETURN(std::vector<Member> members, MembersIncluding(log.owner, log.membership, config_));
    RestoreOptions options;
    options.now_ns = env::PosixClock().WallNs();
    options.config = config_;
    options.config.token = RecoveredToken(config_.token, Cluster());
    options.config.members = {*std::ranges::find(members, log.owner, &Member::id)};
    return options;
  }

  const ServeConfig& config_;
  std::unique_ptr<etcd_file::EtcdDirectory> etcd_;
};

}  // namespace

std::unique_ptr<OldServer> MakeEtcdServer(const ServeConfig& config) {
  return std::make_unique<EtcdServer>(config);
}

}  // namespace quorate::server::switching
