#include "server/switching/switch_files.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "base/log.h"
#include "base/time_units.h"
#include "coord/cluster/feature_level.h"
#include "coord/cluster/members.h"
#include "coord/session/record.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "lifecycle/lineage.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/sealed_file.h"
#include "node/membership/join.h"
#include "node/process/lock_out.h"
#include "store/engine.h"

namespace quorate::server::switching {
namespace {

constexpr std::string_view kSwitchMagic = "QRTSWIT1";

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

}  // namespace

Result<std::optional<SwitchState>> LoadSwitchState(env::Disk& disk, const OldServer& old_server) {
  if (!disk.Exists(kSwitchFile)) return std::optional<SwitchState>();
  ASSIGN_OR_RETURN(const std::string content, ReadWhole(disk, kSwitchFile));
  ASSIGN_OR_RETURN(const std::string_view fields, Unseal(content, kSwitchMagic, kSwitchFile));
  std::optional<SwitchState> state = DecodeSwitchState(fields);
  if (!state) return Status::DataLoss("the file \"switch\" in the data directory does not decode");
  if (!old_server.IsLockedOut(disk)) state->phase = Phase::kWaiting;
  return state;
}

// The state comes first. A lock-out without it then means that Quorate's files were lost, and that the old server's
// are outdated.
Status SaveSwitchState(env::Disk& disk, const SwitchState& state, OldServer& old_server) {
  Writer w;
  w.PutRaw(kSwitchMagic);
  w.PutRaw(EncodeSwitchState(state));
  RETURN_IF_ERROR(WriteWhole(disk, kSwitchFile, Seal(std::move(w))));
  return old_server.LockOut(disk);
}

Status CreateScratchFolder(const std::string& folder, const std::string& path) {
  env::AsioExecutor executor;
  RETURN_IF_ERROR(env::PosixDisk::Open(folder, executor).status());
  return env::PosixDisk::Open(path, executor).status();
}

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

Result<RestoreOptions> OptionsForOwner(const LogSummary& log, SwitchPoint::From from, ClusterId cluster,
                                       const ServeConfig& config) {
  RestoreOptions options;
  options.keeps_identity = true;
  options.bump = 0;
  options.config = config;
  options.config.cluster = cluster;
  options.config.self = log.owner;
  options.config.token = SwitchedToken(config.token, {from, log.end.term, log.end.index});
  options.config.initial_voters = log.membership.Voters();
  options.config.members.clear();
  if (std::ranges::contains(options.config.initial_voters, log.owner)) {
    ASSIGN_OR_RETURN(options.config.members, MembersIncluding(log.owner, log.membership, config));
  }
  return options;
}

Status WriteConverted(SourceState state, std::shared_ptr<ReplayMachine> machine, const LogSummary& log,
                      RestoreOptions options, const std::string& folder) {
  if (options.config.members.empty()) return Status::Ok();
  const auto level = std::max<std::uint32_t>(state.header.feature_level, kSwitchLevel);
  state.header.feature_level = level;
  state.adjust_row = std::bind_front(AdjustRow, level, 2 * options.config.election_ns);
  if (options.keeps_identity) {
    state.member_rows = MemberRows(log.membership);
    // Clients such as Patroni distrust a member whose term is lower than one that they have seen in the same cluster.
    state.header.meta.ballot.number = std::max<std::uint64_t>(1, log.end.term);
  }

  // The machine may have applied entries of its own, as for etcd's alarms, and a keyspace must not be ahead of its log.
  if (machine->machine().applied() <= state.header.meta.last) state.expendable_machine = std::move(machine);
  options.config.data_dir = folder + kConvertedFolder;
  return RestoreFrom(state, options).status();
}

Status PrepareConvertedMember(env::Disk& disk) {
  RETURN_IF_ERROR(disk.CreateDirectory(kRecoveryFolder));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  RETURN_IF_ERROR(disk.Rename(std::string(kTrialFolder) + kConvertedFolder, kRecoveredDirectory));
  RETURN_IF_ERROR(disk.SyncDirectory(kTrialFolder));
  return disk.SyncDirectory(kRecoveryFolder);
}

Status PrepareEmptyMember(env::Disk& disk, ReplicaId self, const SwitchState& converted, SwitchPoint::From from,
                          const ServeConfig& config) {
  ASSIGN_OR_RETURN(std::vector<Member> members, MembersIncluding(self, converted.accepted.membership, config));
  ClusterFile file;
  file.token = SwitchedToken(config.token, {from, converted.accepted.end.term, converted.accepted.end.index});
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

Result<bool> FinishSwitch(env::Disk& disk, SwitchState state, OldServer& old_server, const ServeConfig& config) {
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
  RETURN_IF_ERROR(SaveSwitchState(disk, state, old_server));
  return true;
}

}  // namespace quorate::server::switching
