#include "server/etcd_switch/switch_files.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "backup/restore/etcd_replay.h"
#include "backup/restore/scratch_directory.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/time_units.h"
#include "coord/cluster/feature_level.h"
#include "coord/cluster/members.h"
#include "coord/session/record.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "lifecycle/lineage.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/sealed_file.h"
#include "node/membership/join.h"
#include "store/engine.h"

namespace quorate::server::etcd_switch {
namespace {

constexpr std::string_view kSwitchMagic = "QRTSWIT1";
constexpr char kSwitchFile[] = "switch";
constexpr char kBlockerFile[] = "proxy";
constexpr char kConvertedFolder[] = "/new";
constexpr std::string_view kBlockerText =
    "This member was switched from etcd to Quorate, and this file makes etcd refuse to start.\n"
    "The files in member/ lack every write since the switch. Before you delete this file, read\n"
    "\"Back to etcd\" in docs/guide/from-etcd.md.\n";
// All members of a switch must write the same state, whatever their builds. The first leader then raises this level.
constexpr std::uint32_t kSwitchLevel = 11;

bool IsRowOf(const replica::SnapshotRow& row, store::Table table) {
  return row.table == static_cast<std::uint8_t>(table);
}

std::vector<replica::SnapshotRow> MemberRows(const EtcdMembership& membership) {
  std::map<std::string, std::string> sorted;
  for (const coord::MemberInfo& member : membership.members) sorted.insert(coord::Members::EncodeRow(member, false));
  for (const ReplicaId id : membership.removed) sorted.insert(coord::Members::EncodeRow({id, {}, {}, {}, false}, true));
  std::vector<replica::SnapshotRow> rows;
  rows.reserve(sorted.size());
  for (const auto& [key, value] : sorted)
    rows.push_back({static_cast<std::uint8_t>(store::Table::kMembership), key, Bytes(value)});
  return rows;
}

// Sets the feature level, and restarts each lease. Clients need the extra time to find the new leader.
void AdjustRow(std::uint32_t level, std::uint64_t extra_ns, replica::SnapshotRow* row) {
  if (IsRowOf(*row, store::Table::kMeta) && row->key == coord::FeatureLevel::kKey)
    row->value = Bytes(coord::FeatureLevel::Encode(level));
  if (!IsRowOf(*row, store::Table::kSession)) return;
  std::optional<coord::SessionRecord> session = coord::DecodeSession(row->value.view());
  if (!session) return;
  session->deadline_ns = session->ttl_ms * kMillisecond + extra_ns;
  row->value = Bytes(coord::EncodeSession(*session));
}

// Returns the members with the name that `self` has now.
Result<std::vector<Member>> MembersIncluding(ReplicaId self, const EtcdMembership& membership,
                                             const ServeConfig& config) {
  std::vector<Member> members = AddressesOf(membership.members);
  const auto own = std::ranges::find(members, self, &Member::id);
  if (own == members.end()) {
    return Status::FailedPrecondition(config.data_dir + " belongs to " + Hex(self.value) +
                                      ", which is not a member of its cluster, or has no TCP peer address. To use this "
                                      "machine, add it as a new member with an empty data directory");
  }
  own->name = config.name;
  return members;
}

// Builds Quorate's files from the etcd directory. `options.config` describes the new member. If it has no members,
// nothing is built.
Result<etcd_file::HistoryDigest> Convert(const etcd_file::EtcdDirectory& etcd, RestoreOptions options,
                                         const std::string& folder) {
  const ServeConfig& config = options.config;
  env::AsioExecutor executor;
  RETURN_IF_ERROR(env::PosixDisk::Open(folder, executor).status());  // Creates the folder for its owner only.
  const ScratchDirectory scratch(folder + "/replay");
  RETURN_IF_ERROR(env::PosixDisk::Open(scratch.path(), executor).status());  // It may become the member's keyspace.
  options.progress = [](const std::string& line) { LogInfo(line); };
  ASSIGN_OR_RETURN(ReplayedEtcd replayed, ReplayEtcdDirectory(etcd, options, scratch.path()));
  const auto is_corrupt = [](const coord::Alarm& alarm) { return alarm.type == coord::AlarmType::kCorrupt; };
  if (std::ranges::any_of(replayed.alarms, is_corrupt) && !config.force_new_cluster) {
    return Status::FailedPrecondition(
        "etcd has raised the alarm CORRUPT, and a switch could copy the damage to all members. Repair the cluster with "
        "etcd first");
  }
  if (config.members.empty()) return std::move(replayed.digest);
  SourceState& state = replayed.state;
  const auto level = std::max<std::uint32_t>(state.header.feature_level, kSwitchLevel);
  state.header.feature_level = level;
  state.adjust_row = std::bind_front(AdjustRow, level, 2 * config.election_ns);
  if (options.keeps_identity) {
    state.member_rows = MemberRows(*etcd.membership());
    // Clients such as Patroni distrust a member whose term is lower than one that they have seen in the same cluster.
    state.header.meta.ballot.number = std::max<std::uint64_t>(1, etcd.end().term);
  }
  // The replay raises each of etcd's alarms by an entry of its own, and a keyspace must not be ahead of its log.
  if (replayed.machine->machine().applied() <= state.header.meta.last) state.expendable_machine = replayed.machine;
  options.config.data_dir = folder + kConvertedFolder;
  RETURN_IF_ERROR(RestoreFrom(state, options).status());
  return std::move(replayed.digest);
}

}  // namespace

Result<std::optional<SwitchState>> LoadSwitchState(env::Disk& disk) {
  if (!disk.Exists(kSwitchFile)) return std::optional<SwitchState>();
  ASSIGN_OR_RETURN(const std::string content, ReadWhole(disk, kSwitchFile));
  ASSIGN_OR_RETURN(const std::string_view fields, Unseal(content, kSwitchMagic, kSwitchFile));
  std::optional<SwitchState> state = DecodeSwitchState(fields);
  if (!state) return Status::DataLoss("the file \"switch\" in the data directory does not decode");
  if (!disk.Exists(kBlockerFile)) state->phase = Phase::kWaiting;
  return state;
}

bool IsEtcdLockedOut(const env::Disk& disk) {
  return disk.Exists(kBlockerFile);
}

Status SaveSwitchState(env::Disk& disk, const SwitchState& state) {
  if (!disk.Exists(kBlockerFile)) RETURN_IF_ERROR(WriteWhole(disk, kBlockerFile, kBlockerText));
  Writer w;
  w.PutRaw(kSwitchMagic);
  w.PutRaw(EncodeSwitchState(state));
  return WriteWhole(disk, kSwitchFile, Seal(std::move(w)));
}

Result<etcd_file::HistoryDigest> ConvertMember(const etcd_file::EtcdDirectory& etcd, const ServeConfig& config,
                                               const std::string& folder) {
  RestoreOptions options;
  options.keeps_identity = true;
  options.bump = 0;
  options.config = config;
  options.config.cluster = ClusterId(etcd.log().cluster());
  options.config.self = ReplicaId(etcd.log().member());
  options.config.token = SwitchedToken(config.token, etcd.end().term, etcd.end().index);
  options.config.initial_voters = etcd.membership()->Voters();
  options.config.members.clear();
  if (std::ranges::count(options.config.initial_voters, options.config.self) > 0) {
    ASSIGN_OR_RETURN(options.config.members, MembersIncluding(options.config.self, *etcd.membership(), config));
  }
  return Convert(etcd, std::move(options), folder);
}

Status PrepareConvertedMember(env::Disk& disk) {
  RETURN_IF_ERROR(disk.CreateDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  RETURN_IF_ERROR(disk.Rename(std::string(kTrialFolder) + kConvertedFolder, kRecoveredDirectory));
  RETURN_IF_ERROR(disk.SyncDirectory(kTrialFolder));
  return disk.SyncDirectory(kRecoveryFolder);
}

Status PrepareEmptyMember(env::Disk& disk, ReplicaId self, const SwitchState& converted, const ServeConfig& config) {
  ASSIGN_OR_RETURN(std::vector<Member> members, MembersIncluding(self, converted.accepted.membership, config));
  ClusterFile file;
  file.token = SwitchedToken(config.token, converted.accepted.end.term, converted.accepted.end.index);
  file.members = std::move(members);
  file.directory = env::OsRandom().Next() | 1;
  file.cluster = converted.cluster;
  file.self = self;
  // The member votes, but does not count itself as a voter until it has the snapshot. Otherwise a majority of empty
  // members could elect one of them.
  for (const Member& member : file.members) {
    if (member.id != self) file.initial_voters.push_back(member.id);
  }
  const std::string part = std::string(kRecoveryFolder) + "/empty.part";
  RETURN_IF_ERROR(disk.CreateDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(disk.CreateDirectory(part));
  RETURN_IF_ERROR(WriteWhole(disk, part + "/cluster", EncodeClusterFile(file)));
  RETURN_IF_ERROR(disk.SyncDirectory(part));
  RETURN_IF_ERROR(disk.Rename(part, kRecoveredDirectory));
  return disk.SyncDirectory(kRecoveryFolder);
}

Status ConvertToNewCluster(const etcd_file::EtcdDirectory& etcd, const ServeConfig& config, const std::string& folder) {
  const ReplicaId self(etcd.log().member());
  ASSIGN_OR_RETURN(std::vector<Member> members, MembersIncluding(self, *etcd.membership(), config));
  RestoreOptions options;
  options.now_ns = env::PosixClock().WallNs();
  options.config = config;
  options.config.token = RecoveredToken(config.token, ClusterId(etcd.log().cluster()));
  options.config.members = {*std::ranges::find(members, self, &Member::id)};
  return Convert(etcd, std::move(options), folder).status();
}

Result<bool> FinishSwitch(env::Disk& disk, SwitchState state, const ServeConfig& config) {
  ASSIGN_OR_RETURN(const std::optional<std::string> folder, FinishRecovery(disk));
  if (folder) {
    // The folder is empty, unless the directory had entries with the names of Quorate's files.
    const std::filesystem::path path = std::filesystem::path(config.data_dir) / *folder;
    std::error_code error;
    std::filesystem::remove(path / ".arriving", error);
    if (!std::filesystem::remove(path, error))
      LogWarn("files whose names Quorate needs were moved to " + path.string());
  }
  if (!disk.Exists("cluster")) return false;
  state.phase = Phase::kConverted;
  RETURN_IF_ERROR(SaveSwitchState(disk, state));
  return true;
}

}  // namespace quorate::server::etcd_switch
