// Implements OldServer for ZooKeeper. A log's term is the server's currentEpoch, and its index is the last zxid, which
// is how ZooKeeper's own election orders the servers. The members come from the server lines.
#include <algorithm>
#include <filesystem>
#include <utility>

#include "backup/restore/scratch_directory.h"
#include "backup/restore/zookeeper_replay.h"
#include "backup/zookeeper/server_files.h"
#include "base/hex.h"
#include "env/posix/text_file.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/config/zookeeper/old_data.h"
#include "node/config/zookeeper/settings.h"
#include "node/process/lock_out.h"
#include "server/switching/old_server.h"
#include "server/switching/preflight.h"
#include "server/switching/switch_files.h"

namespace quorate::server::switching {
namespace {

using zookeeper_file::Image;
using zookeeper_file::ServerFiles;

// The last zxid becomes an index of the log, and Paxos installs no snapshot beyond index 2^61.
constexpr std::uint64_t kSwitchedEpochLimit = std::uint64_t{1} << 28;

std::vector<zookeeper::ServerId> VoterIdsOf(const zookeeper::ServerLines& lines) {
  std::vector<zookeeper::ServerId> ids;
  for (const auto& [id, line] : lines) {
    if (!line.observer) ids.push_back(id);
  }
  return ids;
}

// Each session is named with one of its ephemeral znodes, by which an operator can tell its program.
std::vector<RenewedClaim> SessionsOf(const Image& image) {
  std::map<std::int64_t, std::string_view> paths;
  for (const auto& [path, node] : image.znodes()) {
    if (node.lifetime == coord::Lifetime::kEphemeral) paths.try_emplace(node.stat.ephemeral_owner, path);
  }

  std::vector<RenewedClaim> sessions;
  for (const coord::OpenZnodeSession& session : image.Sessions()) {
    std::string name = "session 0x" + Hex(session.id.value);
    if (const auto path = paths.find(static_cast<std::int64_t>(session.id.value)); path != paths.end())
      name.append(" with ").append(path->second);
    sessions.push_back({std::move(name), session.ttl_ms * kMillisecond});
  }
  return sessions;
}

class ZooKeeperServer final : public OldServer {
 public:
  explicit ZooKeeperServer(const ServeConfig& config)
      : config_(config),
        settings_(config.zookeeper),
        ensemble_(settings_->ensemble),
        data_dir_(settings_->directories.front()),
        log_dir_(settings_->directories.back()),
        own_peer_(config.advertise_peer) {}

  Description Describe() const override {
    return {.kind = SwitchPoint::From::kZooKeeper,
            .name = "ZooKeeper",
            .directory = data_dir_,
            .lock_out_file = zookeeper::kZooKeeperFolder,
            .way_back = "See \"Go back\" in docs/guide/from-zookeeper.md",
            .rejoin_advice = "To join the ensemble again, start with --zookeeper awaitImport=false"};
  }

  bool HoldsData(const env::Disk& disk) const override {
    return IsLockedOut(disk) ? disk.Exists(kSwitchFile) : zookeeper::HasServedAsZooKeeper(data_dir_, log_dir_);
  }
  bool IsLockedOut(const env::Disk&) const override { return server::IsLockedOut(FolderIn(data_dir_)); }

  // Only ZooKeeper's leader listens on the quorum port, but every server listens on the election port.
  bool RunsAt(const HostPort& peer, const std::shared_ptr<env::TlsContext>&) const override {
    return std::ranges::any_of(ensemble_.servers, [&](const auto& server) {
      const zookeeper::ServerLine& line = server.second;
      return ensemble_.PeerAddress(line) == peer && AcceptsConnections({peer.host, line.election_port});
    });
  }

  Result<Log> Open() override { return Read(ServerFiles::Writer::kMustHaveStopped); }

  Result<Log> OpenWhileRunning(const std::string&) override {
    // A file that is being written or purged may look damaged once.
    Result<Log> log = Read(ServerFiles::Writer::kMayRun);
    if (!log.ok()) log = Read(ServerFiles::Writer::kMayRun);
    if (log.status().code() == StatusCode::kNotFound) return Status::Unavailable(log.status().message());
    return log;
  }

  // The dataDir comes first. With only its dataLogDir locked, ZooKeeper would start, and vote without its log.
  Status LockOut(env::Disk& disk) override {
    const bool was_locked_out = IsLockedOut(disk);
    if (!was_locked_out) RETURN_IF_ERROR(CheckUnchanged());
    for (const std::string& directory : {data_dir_, log_dir_})
      RETURN_IF_ERROR(server::LockOut(FolderIn(directory), "ZooKeeper"));
    return was_locked_out ? Status::Ok() : CheckUnchanged();
  }

  // ZooKeeper keeps several snapshots, and preallocates its logs. One snapshot and the newer logs bound the tree.
  std::uint64_t DataBytes() const override {
    constexpr std::uint64_t kCompressionFactor = 5;
    std::error_code error;
    const auto bytes_of = [&error](const std::filesystem::path& file) {
      const std::uint64_t bytes = std::filesystem::file_size(file, error);
      return error ? 0 : bytes;
    };
    const auto& [zxid, snapshot] = *files_.snapshots.rbegin();
    const bool is_compressed = snapshot.extension() == ".gz" || snapshot.extension() == ".snappy";
    std::uint64_t bytes = bytes_of(snapshot) * (is_compressed ? kCompressionFactor : 1);
    for (auto log = files_.logs.lower_bound(zxid); log != files_.logs.end(); ++log) bytes += bytes_of(log->second);
    return bytes;
  }

  Result<Conversion> Convert(const std::string& folder, bool as_new_cluster) const override {
    CHECK(!as_new_cluster) << "only etcd has --force-new-cluster";
    // The folders may have been renamed since Open.
    ASSIGN_OR_RETURN(const ServerFiles files, ServerFiles::Read(data_dir_, log_dir_, ServerFiles::Writer::kMayRun));
    ASSIGN_OR_RETURN(const Revision next_epoch, files.NextEpochZxid());
    ASSIGN_OR_RETURN(const Image image, files.Load());
    const ScratchDirectory scratch(folder + "/replay");
    RETURN_IF_ERROR(CreateScratchFolder(folder, scratch.path()));
    ASSIGN_OR_RETURN(ReplayedZooKeeper replayed, ReplayZooKeeperImage(image, next_epoch, kSwitchLevel, scratch.path()));

    const LogSummary log = Summary();
    replayed.state.header.meta.last = LogIndex(log.end.index);
    ASSIGN_OR_RETURN(RestoreOptions options,
                     OptionsForOwner(log, SwitchPoint::From::kZooKeeper, NewClusterId(log), config_));
    RETURN_IF_ERROR(WriteConverted(std::move(replayed.state), replayed.machine, log, std::move(options), folder));
    return Conversion{{}, SessionsOf(image)};
  }

  // If this server's own line has a wildcard, only the other servers' files have its address.
  bool LearnFrom(const std::vector<SwitchState>& others) override {
    if (knows_own_peer_) return false;
    for (const SwitchState& other : others) {
      for (const Member& member : AddressesOf(other.log.membership.members)) {
        if (member.id != MemberIdOf(OwnId())) continue;
        knows_own_peer_ = true;
        return std::exchange(own_peer_, member.peer) != member.peer;
      }
    }
    return false;
  }

  // The chosen log's zoo.cfg may lack this server, or the ensemble may have removed it since.
  Status CheckMayJoin(const env::Disk&, const LogSummary& chosen) const override {
    if (chosen.membership.Find(MemberIdOf(OwnId())) != nullptr) return Status::Ok();
    return Status::FailedPrecondition("the ensemble has switched, and this server is not among its members. " +
                                      Describe().rejoin_advice);
  }

  std::string DescribeRecord(store::RecordKey) const override { return {}; }

 private:
  static std::filesystem::path FolderIn(const std::string& directory) {
    return std::filesystem::path(directory) / zookeeper::kZooKeeperFolder;
  }
  zookeeper::ServerId OwnId() const { return ensemble_.myid.value_or(1); }
  // The id does not depend on the address, which the servers' files may spell differently.
  ReplicaId MemberIdOf(zookeeper::ServerId id) const {
    return MakeReplicaId(zookeeper::MemberNameOf(id), {}, config_.token);
  }

  Result<Log> Read(ServerFiles::Writer writer) {
    RETURN_IF_ERROR(CheckNoReconfigIsPending());
    ASSIGN_OR_RETURN(files_, ServerFiles::Read(data_dir_, log_dir_, writer));
    RETURN_IF_ERROR(CheckLogsAreInLogDir());
    const auto own = ensemble_.servers.find(OwnId());
    knows_own_peer_ = config_.advertise_peer_explicit || own == ensemble_.servers.end() ||
                      !zookeeper::IsAnyHost(own->second.quorum.host);

    // ZooKeeper does not store what is committed. But a leader proposes only after a majority has entered its epoch.
    const auto epoch_with_writes = static_cast<std::uint64_t>(files_.last_zxid >> zookeeper_file::kCounterBits);
    if (epoch_with_writes >= kSwitchedEpochLimit)
      return Status::OutOfRange(data_dir_ + ": its epoch is 2^28 or more, so it needs quorate import zookeeper");
    return Log{ZooKeeperSwitchId(config_), Summary(), {epoch_with_writes, 0}};
  }

  LogSummary Summary() const {
    LogSummary log;
    log.owner = MemberIdOf(OwnId());
    log.end = {
        static_cast<std::uint64_t>(std::max(files_.current_epoch, files_.last_zxid >> zookeeper_file::kCounterBits)),
        std::max<std::uint64_t>(1, files_.last_zxid)};

    std::vector<coord::MemberInfo>& members = log.membership.members;
    const auto own = ensemble_.servers.find(OwnId());
    const bool is_observer = own != ensemble_.servers.end() && own->second.observer;
    members.push_back({log.owner, config_.name, {PeerUrl(config_, own_peer_)}, {}, is_observer});
    for (const auto& [id, line] : ensemble_.servers) {
      if (id == OwnId()) continue;
      members.push_back({MemberIdOf(id),
                         zookeeper::MemberNameOf(id),
                         {PeerUrl(config_, ensemble_.PeerAddress(line))},
                         {},
                         line.observer});
    }
    std::ranges::sort(members, {}, &coord::MemberInfo::id);
    return log;
  }

  // Only the owner of the chosen log computes the id, so it may depend on what tells this ensemble from others.
  ClusterId NewClusterId(const LogSummary& log) const {
    const std::string token =
        SwitchedToken(config_.token, {SwitchPoint::From::kZooKeeper, log.end.term, log.end.index});
    return MakeClusterId({}, token + etcd_file::FormatVoters(log.membership));
  }

  // A server writes this file when it accepts a reconfig, which may be committed without its knowledge. The majority of
  // the old voters would then prove nothing.
  Status CheckNoReconfigIsPending() const {
    const std::string file = config_.zoo_cfg + ".dynamic.next";
    const Result<std::string> text = env::ReadTextFile(file);
    if (!text.ok()) return Status::Ok();

    zookeeper::Properties next;
    zookeeper::ParseJavaProperties(*text, file, &next);
    if (VoterIdsOf(zookeeper::TakeServerLines(next)) == VoterIdsOf(ensemble_.servers)) return Status::Ok();
    return Status::FailedPrecondition(file +
                                      " has other voters than the server lines: let ZooKeeper finish that reconfig");
  }

  // ZooKeeper refuses such a directory too. Its logs would be skipped.
  Status CheckLogsAreInLogDir() const {
    if (std::error_code ignored; std::filesystem::equivalent(data_dir_, log_dir_, ignored)) return Status::Ok();
    const Result<ServerFiles> alone = ServerFiles::Read(data_dir_, data_dir_, ServerFiles::Writer::kMayRun);
    if (alone.ok() && alone->logs.empty()) return Status::Ok();
    return Status::FailedPrecondition(data_dir_ + " has log files, although the dataLogDir is " + log_dir_);
  }

  // ZooKeeper locks no file, so it may have been started on another port while this member waited.
  Status CheckUnchanged() const {
    ASSIGN_OR_RETURN(const ServerFiles now,
                     ServerFiles::Read(data_dir_, log_dir_, ServerFiles::Writer::kMustHaveStopped));
    if (now.last_zxid == files_.last_zxid && now.current_epoch == files_.current_epoch) return Status::Ok();
    return Status::FailedPrecondition("ZooKeeper has written to " + data_dir_ + " since this member started");
  }

  const ServeConfig& config_;
  const std::shared_ptr<const zookeeper::Settings> settings_;  // The node may replace its own pointer.
  const zookeeper::EnsembleSettings& ensemble_;
  const std::string data_dir_, log_dir_;
  HostPort own_peer_;
  bool knows_own_peer_ = true;
  ServerFiles files_;
};

}  // namespace

std::unique_ptr<OldServer> MakeZooKeeperServer(const ServeConfig& config) {
  return std::make_unique<ZooKeeperServer>(config);
}

std::unique_ptr<OldServer> OldServerOf(const ServeConfig& config) {
  const bool replaces_zookeeper =
      config.zookeeper && config.zookeeper->ensemble.defines_members && config.zookeeper->may_switch_in_place;
  return replaces_zookeeper ? MakeZooKeeperServer(config) : MakeEtcdServer(config);
}

ClusterId ZooKeeperSwitchId(const ServeConfig& config) {
  return MakeClusterId({}, OriginOf(config.token));
}

}  // namespace quorate::server::switching
