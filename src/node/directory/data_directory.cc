#include "node/directory/data_directory.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/codec.h"
#include "base/log.h"
#include "base/text.h"
#include "lifecycle/lineage.h"
#include "node/config/zookeeper/settings.h"
#include "node/directory/data_archive.h"
#include "node/directory/sealed_file.h"
#include "node/directory/start_reserve.h"

namespace quorate::server {
namespace {

constexpr std::string_view kClusterMagic = "QRTCLUS2";     // the last character is the format version
constexpr std::string_view kClusterMagicOne = "QRTCLUS1";  // without the identities: they followed from the members
constexpr std::string_view kPeersMagic = "QRTPEER1";
const std::string kClusterName = "cluster";
const std::string kPeersName = "peers";
constexpr std::string_view kLivesMagic = "QRTLIVE1";
const std::string kLivesName = "lives";
constexpr std::string_view kServerListMagic = "QRTZOOS1";
const std::string kServerListName = "zoo-servers";
const std::string kOriginalListName = "zoo-original";  // The last server lines that the operator wrote.
const std::string kJoinOnlyName = "join-only";         // Forbids a server with a zoo.cfg to found a cluster.
const std::string kLogName = "wal";
const std::string kEtcdName = "member";  // what an etcd makes in its own

// Scripts that were written for an etcd make its empty folders beforehand.
bool HoldsFiles(const env::Disk& disk, const std::string& path) {
  if (!disk.Exists(path)) return false;
  const Result<std::vector<std::string>> names = disk.List(path);
  return !names.ok() || std::any_of(names->begin(), names->end(),
                                    [&](const std::string& name) { return HoldsFiles(disk, path + "/" + name); });
}

std::optional<zookeeper::ServerList> ServerListFrom(const ServeConfig& config) {
  if (!config.zookeeper || !config.zookeeper->ensemble.defines_members) return std::nullopt;
  return zookeeper::ServerListOf(config.zookeeper->ensemble);
}

Status CopiedDirectoryError(const std::string& path, zookeeper::ServerId owner_id) {
  const std::string owner = "server." + std::to_string(owner_id);
  return Status::FailedPrecondition(
      path + " holds the data of " + owner +
      ", but myid names another server. If myid is wrong, correct it. A copy of "
      "another server's dataDir cannot be used: run `touch " +
      ShellQuote(path + "/" + kJoinOnlyName) +
      "` and start this server. It then sets the copy aside, and waits to fetch the data from a majority. Do not empty "
      "the directory, because empty servers can form a new ensemble. To restore the whole ensemble from " +
      owner + ", also stop all servers that have their own data, and run `quorate recover --data-dir " +
      ShellQuote(path) + "` on " + owner + " only, with the path that it uses");
}

const Member* Find(const std::vector<Member>& members, ReplicaId id) {
  const auto found = std::find_if(members.begin(), members.end(), [&](const Member& m) { return m.id == id; });
  return found == members.end() ? nullptr : &*found;
}

// Returns the listed server that the directory belongs to, unless that is this server.
std::optional<zookeeper::ServerId> CopiedFrom(const ClusterFile& file, const ServeConfig& config) {
  const Member* const owner = Find(file.members, file.self);
  if (owner == nullptr || owner->name == config.name) return std::nullopt;
  for (const auto& [id, line] : ServerListFrom(config).value_or(zookeeper::ServerList())) {
    // A standalone ZooKeeper server has no id, so it may get any id when server lines are added.
    const bool was_standalone = file.members.size() == 1 && owner->peer != line.peer;
    if (zookeeper::MemberNameOf(id) == owner->name && !was_standalone) return id;
  }
  return std::nullopt;
}

Result<zookeeper::ServerListRecord> ReadServerListFile(env::Disk& disk, const std::string& name) {
  ASSIGN_OR_RETURN(const std::string content, ReadWhole(disk, name));
  RETURN_IF_ERROR(Unseal(content, kServerListMagic, name).status());  // This error names the right file.
  return DecodeServerListFile(content);
}

// What version 1 left to be computed. Its directories are of first members, and the flags say by which name.
void SetIdentitiesOfVersionOne(ClusterFile* file, const std::string& name) {
  file->cluster = MakeClusterId(file->members, file->token);
  for (const Member& member : file->members) {
    file->initial_voters.push_back(member.id);
    if (member.name == name) file->self = member.id;
  }
}

}  // namespace

bool HoldsEtcdData(const env::Disk& disk) {
  return HoldsFiles(disk, kEtcdName) && !disk.Exists(kImitationMarker);
}

std::string EncodeClusterFile(const ClusterFile& file) {
  Writer w;
  w.PutRaw(kClusterMagic);
  w.PutBytes(file.token);
  w.PutVarint(file.members.size());
  for (const Member& member : file.members) {
    w.PutId(member.id);
    w.PutBytes(member.name);
    w.PutBytes(member.peer.host);
    w.PutVarint(member.peer.port);
  }
  w.Put64(file.directory);
  w.PutBool(file.log_exists);
  w.Put64(file.cluster.value);
  w.PutId(file.self);
  w.PutVarint(file.initial_voters.size());
  for (const ReplicaId voter : file.initial_voters) w.PutId(voter);
  return Seal(std::move(w));
}

Result<ClusterFile> DecodeClusterFile(std::string_view content) {
  const bool version_one = content.starts_with(kClusterMagicOne);
  const Result<std::string_view> body = Unseal(content, version_one ? kClusterMagicOne : kClusterMagic, kClusterName);
  if (!body.ok()) return body.status();
  Reader r(*body);
  ClusterFile file;
  file.token = r.GetBytes();
  file.members.resize(r.GetCount());
  for (Member& member : file.members) {
    member.id = r.GetId<ReplicaId>();
    member.name = r.GetBytes();
    member.peer.host = r.GetBytes();
    member.peer.port = static_cast<std::uint16_t>(r.GetVarint());
  }
  file.directory = r.Get64();
  file.log_exists = r.GetBool();
  if (!version_one) {
    file.cluster = ClusterId(r.Get64());
    file.self = r.GetId<ReplicaId>();
    file.initial_voters.resize(r.GetCount());
    for (ReplicaId& voter : file.initial_voters) voter = r.GetId<ReplicaId>();
  }
  if (!r.Done()) return Status::DataLoss("the file \"cluster\" in the data directory does not decode");
  return file;
}

Result<ClusterFile> ReadClusterFile(env::Disk& disk, const std::string& path) {
  const Result<std::string> content = ReadWhole(disk, path);
  if (!content.ok()) return content.status();
  return DecodeClusterFile(*content);
}

std::string EncodePeersFile(const PeerDirectories& peers) {
  Writer w;
  w.PutRaw(kPeersMagic);
  w.PutVarint(peers.size());
  for (const auto& [peer, directory] : peers) {
    w.PutId(peer);
    w.Put64(directory);
  }
  return Seal(std::move(w));
}

Result<PeerDirectories> DecodePeersFile(std::string_view content) {
  const Result<std::string_view> body = Unseal(content, kPeersMagic, kPeersName);
  if (!body.ok()) return body.status();
  Reader r(*body);
  PeerDirectories peers;
  for (std::size_t left = r.GetCount(9); left > 0; --left) {
    const ReplicaId peer = r.GetId<ReplicaId>();
    peers[peer] = r.Get64();
  }
  if (!r.Done()) return Status::DataLoss("the file \"peers\" in the data directory does not decode");
  return peers;
}

std::string EncodeLivesFile(const env::KnownPeers& peers) {
  Writer w;
  w.PutRaw(kLivesMagic);
  env::PutKnownPeers(peers, &w);
  return Seal(std::move(w));
}

Result<env::KnownPeers> DecodeLivesFile(std::string_view content) {
  const Result<std::string_view> body = Unseal(content, kLivesMagic, kLivesName);
  if (!body.ok()) return body.status();
  Reader r(*body);
  std::optional<env::KnownPeers> peers = env::GetKnownPeers(&r);
  if (!peers) return Status::DataLoss("the file \"lives\" in the data directory does not decode");
  return *std::move(peers);
}

std::string EncodeServerListFile(const zookeeper::ServerListRecord& record) {
  Writer w;
  w.PutRaw(kServerListMagic);
  zookeeper::PutServerListRecord(record, &w);
  return Seal(std::move(w));
}

Result<zookeeper::ServerListRecord> DecodeServerListFile(std::string_view content) {
  const Result<std::string_view> body = Unseal(content, kServerListMagic, kServerListName);
  if (!body.ok()) return body.status();
  Reader r(*body);
  zookeeper::ServerListRecord record = zookeeper::GetServerListRecord(&r);
  if (!r.Done()) return Status::DataLoss("the file \"zoo-servers\" in the data directory does not decode");
  return record;
}

Result<DataDirectory> DataDirectory::Open(env::Disk& disk, env::Random& random, ServeConfig* config,
                                          const std::function<Status(ServeConfig*)>& join) {
  ASSIGN_OR_RETURN(DataDirectory directory, BeginOpen(disk, config));
  if (directory.NeedsIdentity(*config)) RETURN_IF_ERROR(join(config));
  RETURN_IF_ERROR(directory.FinishOpen(random, config));
  return directory;
}

Result<DataDirectory> DataDirectory::BeginOpen(env::Disk& disk, ServeConfig* config) {
  DataDirectory directory(disk);
  directory.path_ = config->data_dir;
  RETURN_IF_ERROR(disk.Lock("lock"));
  ReleaseStartReserve(disk);
  RETURN_IF_ERROR(FinishRecovery(disk).status());
  RETURN_IF_ERROR(directory.ArchiveIfCopied(*config));
  if (disk.Exists(kClusterName)) {
    RETURN_IF_ERROR(directory.Load(config));
    return directory;
  }
  RETURN_IF_ERROR(directory.PrepareEmpty(config));
  RETURN_IF_ERROR(directory.CheckNew());
  if (!config->join) RETURN_IF_ERROR(CheckSelf(*config));
  return directory;
}

bool DataDirectory::IsEmpty() const {
  return !disk_->Exists(kClusterName);
}

bool DataDirectory::NeedsIdentity(const ServeConfig& config) const {
  return IsEmpty() && (config.join || config.members.size() > 1);
}

Status DataDirectory::FinishOpen(env::Random& random, ServeConfig* config) {
  if (!disk_->Exists(kClusterName)) RETURN_IF_ERROR(Create(*config, random));
  if (server_list_ && !config->zookeeper->ensemble.rewritten)
    RETURN_IF_ERROR(RecordOriginalList(config->zookeeper->ensemble));
  if (disk_->Exists(kJoinOnlyName)) RETURN_IF_ERROR(disk_->Remove(kJoinOnlyName));
  return MarkIfAlone(config);
}

// The operator confirms with the file "join-only" that the directory is a copy, and that myid is right.
Status DataDirectory::ArchiveIfCopied(const ServeConfig& config) {
  if (!disk_->Exists(kJoinOnlyName) || !disk_->Exists(kClusterName)) return Status::Ok();
  ASSIGN_OR_RETURN(const ClusterFile file, ReadClusterFile(*disk_));
  return CopiedFrom(file, config) ? Disown().status() : Status::Ok();
}

// Completes an archive, and decides whether the node may only join. That decision must outlive the archive, which the
// operator may delete.
Status DataDirectory::PrepareEmpty(ServeConfig* config) {
  ASSIGN_OR_RETURN(const std::optional<std::string> archive, FinishArchive(*disk_, kClusterName));
  const bool had_data = archive && !disk_->Exists(*archive + "/" + kUnusedMarker);
  const std::optional<zookeeper::ServerList> list = ServerListFrom(*config);
  if (list && (had_data || config->zookeeper->ensemble.removed)) RETURN_IF_ERROR(WriteWhole(*disk_, kJoinOnlyName, ""));
  if (had_data) RETURN_IF_ERROR(PrepareReturn(*archive, config));
  if (!list || config->rejoining || !disk_->Exists(kJoinOnlyName)) return Status::Ok();
  LogInfo("this server founds no ensemble, because of " +
          (config->zookeeper->ensemble.removed ? "the first line of its dynamicConfigFile and " + path_ : path_) + "/" +
          kJoinOnlyName);
  config->rejoining = true;
  if (!config->join) config->join.emplace();
  for (const auto& [id, line] : *list) {
    if (id != config->zookeeper->ensemble.myid && std::ranges::count(*config->join, line.peer) == 0)
      config->join->push_back(line.peer);
  }
  return Status::Ok();
}

// The mark includes the server's id, because the hosts of an ensemble may be clones of one machine image.
Status DataDirectory::MarkIfAlone(ServeConfig* config) {
  if (!server_list_ || cluster_.members.size() != 1) return Status::Ok();
  const std::uint64_t mark = (cluster_.directory ^ (config->zookeeper->ensemble.myid.value_or(1) << 1)) | 1;
  if (MarkOf(cluster_.token) == mark) return Status::Ok();
  config->token = cluster_.token = MarkedToken(cluster_.token, mark);
  return WriteWhole(*disk_, kClusterName, EncodeClusterFile(cluster_));
}

Status DataDirectory::CheckNew() const {
  if (HoldsFiles(*disk_, kLogName)) {
    return Status::DataLoss("the data directory " + path_ + " has a log but no file \"" + kClusterName +
                            "\": it no longer says who the members are. Bring the file back from a backup, or move the "
                            "directory away and replace this member by one with a new id");
  }
  return Status::Ok();
}

Status DataDirectory::Create(const ServeConfig& config, env::Random& random) {
  // This record comes first, because a directory that has only "cluster" counts as one from an older build.
  if (const std::optional<zookeeper::ServerList> list = ServerListFrom(config)) {
    using Record = zookeeper::ServerListRecord;
    RETURN_IF_ERROR(SetServerList(config.join ? Record::OfJoiner(*list) : Record::OfFounder(*list)));
  }
  cluster_ = {config.token,   config.members, random.Next() | 1,    false,
              config.cluster, config.self,    config.initial_voters};
  return WriteWhole(*disk_, kClusterName, EncodeClusterFile(cluster_));
}

Status DataDirectory::Load(ServeConfig* config) {
  Result<ClusterFile> file = ReadClusterFile(*disk_);
  if (!file.ok()) return file.status();
  cluster_ = *std::move(file);
  RETURN_IF_ERROR(LoadPeers());
  if (!cluster_.cluster) SetIdentitiesOfVersionOne(&cluster_, config->name);
  const Member* self = Find(cluster_.members, cluster_.self);
  if (self == nullptr) {
    return Status::FailedPrecondition("the data directory " + path_ + " belongs to a cluster without a member called " +
                                      config->name + ": check --name and --data-dir");
  }
  if (self->name != config->name) RETURN_IF_ERROR(CheckRenamed(*self, *config));
  if (const std::optional<zookeeper::ServerList> list = ServerListFrom(*config))
    RETURN_IF_ERROR(LoadServerList(*list, config->zookeeper->ensemble));
  // A lone server without --initial-cluster names nobody.
  const bool named = config->members.size() > 1 || (config->members.size() == 1 && config->members[0].peer.port != 0);
  if (!config->join && !server_list_ && named &&
      (config->cluster != cluster_.cluster || config->self != cluster_.self)) {
    LogInfo("the flags name other members than " + path_ + " was made for, and are ignored");
  }
  if (!config->advertise_peer_explicit) config->advertise_peer = self->peer;
  for (const Member& listed : config->flag_members) {
    if (listed.name != config->name || listed.peer == config->advertise_peer || config->advertise_peer_explicit)
      continue;
    if (server_list_ && !server_list_->Edited().empty()) continue;
    if (server_list_ && zookeeper::IsAnyHost(config->listen_peer.host)) continue;  // `listed` is only the host name.
    LogInfo("member " + config->name + " stays at " + self->peer.ToString() +
            "; if it has moved, say --advertise-peer " + listed.peer.ToString());
  }
  // One that was recovered is alone, and must be there for the former members to hear of it.
  const bool called = cluster_.members.size() > 1 || !SupersededClusters(cluster_.token).empty();
  if (called && !config->listen_peer_explicit) config->listen_peer = config->advertise_peer;
  config->join.reset();
  config->cluster = cluster_.cluster;
  config->self = cluster_.self;
  config->initial_voters = cluster_.initial_voters;
  config->members = cluster_.members;
  config->token = cluster_.token;
  return Status::Ok();
}

// A host may get another name: the member table follows it. But a directory that --initial-cluster gives to somebody
// else was mixed up.
Status DataDirectory::CheckRenamed(const Member& self, const ServeConfig& config) const {
  const std::string& before = self.name;
  if (const auto owner = CopiedFrom(cluster_, config)) return CopiedDirectoryError(path_, *owner);
  const bool another = std::any_of(config.members.begin(), config.members.end(),
                                   [&](const Member& member) { return member.name == before; });
  if (another && config.self && !ServerListFrom(config)) {
    return Status::FailedPrecondition("the data directory " + path_ + " belongs to member " + before + ", not to " +
                                      config.name + ": check --name and --data-dir");
  }
  LogInfo("member " + before + " is called " + config.name + " from now on");
  return Status::Ok();
}

Status DataDirectory::LoadPeers() {
  if (disk_->Exists(kPeersName)) {
    const Result<std::string> peers = ReadWhole(*disk_, kPeersName);
    if (!peers.ok()) return peers.status();
    Result<PeerDirectories> decoded = DecodePeersFile(*peers);
    if (!decoded.ok()) return decoded.status();
    peers_ = *std::move(decoded);
  }
  if (disk_->Exists(kLivesName)) {
    const Result<std::string> lives = ReadWhole(*disk_, kLivesName);
    if (!lives.ok()) return lives.status();
    Result<env::KnownPeers> decoded = DecodeLivesFile(*lives);
    if (!decoded.ok()) return decoded.status();
    lives_ = *std::move(decoded);
  }
  return Status::Ok();
}

Status DataDirectory::LoadServerList(const zookeeper::ServerList& list, const zookeeper::EnsembleSettings& ensemble) {
  if (!disk_->Exists(kServerListName)) {
    const bool recovered = cluster_.members.size() == 1 && !SupersededClusters(cluster_.token).empty();
    if (recovered && !list.empty())
      return SetServerList(zookeeper::ServerListRecord::OfRecovered(list, ensemble.myid.value_or(1)));
    if (!list.empty()) LogInfo("the server lines of zoo.cfg are recorded now: only later edits change the members");
    return SetServerList(zookeeper::ServerListRecord::OfUnrecorded(list));
  }
  ASSIGN_OR_RETURN(const zookeeper::ServerListRecord record, ReadServerListFile(*disk_, kServerListName));
  server_list_ = record;
  if (list == record.latest || !disk_->Exists(kOriginalListName)) return SetServerList(record.RestartedWith(list));
  ASSIGN_OR_RETURN(const zookeeper::ServerListRecord original, ReadServerListFile(*disk_, kOriginalListName));
  const bool edits_rewritten_file = ensemble.rewritten && list != original.latest;
  RETURN_IF_ERROR(SetServerList(record.RestartedWith(list, edits_rewritten_file ? record.latest : original.latest)));
  return RecordOriginalList(ensemble);
}

Status DataDirectory::RecordOriginalList(const zookeeper::EnsembleSettings& ensemble) {
  if (ensemble.dynamic_file.empty() && !disk_->Exists(kOriginalListName)) return Status::Ok();
  const zookeeper::ServerListRecord original{zookeeper::ServerListOf(ensemble), {}};
  const Result<zookeeper::ServerListRecord> stored = ReadServerListFile(*disk_, kOriginalListName);
  if (stored.ok() && *stored == original) return Status::Ok();  // A server must be able to restart on a full disk.
  return WriteWhole(*disk_, kOriginalListName, EncodeServerListFile(original));
}

Status DataDirectory::SetServerList(const zookeeper::ServerListRecord& record) {
  if (server_list_ == record) return Status::Ok();
  RETURN_IF_ERROR(WriteWhole(*disk_, kServerListName, EncodeServerListFile(record)));
  server_list_ = record;
  return Status::Ok();
}

// Whom it knew it asks, as a newcomer does, and is reached where it was.
Status DataDirectory::PrepareReturn(const std::string& folder, ServeConfig* config) const {
  const Result<ClusterFile> file = ReadClusterFile(*disk_, folder + "/" + kClusterName);
  if (!file.ok()) return file.status();
  if (CopiedFrom(*file, *config)) {
    LogInfo("the copy of another server's data is in " + path_ + "/" + folder);
    return Status::Ok();
  }
  config->join.emplace();
  for (const Member& member : file->members) {
    if (member.id != file->self) {
      config->join->push_back(member.peer);
    } else if (!config->advertise_peer_explicit) {
      config->advertise_peer = member.peer;
    }
  }
  for (const Member& listed : config->flag_members) {
    const bool known = std::find(config->join->begin(), config->join->end(), listed.peer) != config->join->end();
    if (!known && listed.name != config->name) config->join->push_back(listed.peer);
  }
  if (!config->listen_peer_explicit) config->listen_peer = config->advertise_peer;
  config->token = file->token;
  config->rejoining = true;
  LogWarn("member " + config->name + " returns under a new id. What its data directory held is in " + path_ + "/" +
          folder +
          ". Keep that folder until every space has a leader. After a recovery or a promotion, it may also have writes "
          "that the cluster lacks");
  return Status::Ok();
}

Status DataDirectory::LogOpened(bool fresh) {
  if (fresh && cluster_.log_exists) {
    return Status::DataLoss("the log in " + path_ + "/" + kLogName +
                            " is missing: this member has forgotten what it promised. Bring the directory back from a "
                            "backup, or move it away and replace this member by one with a new id");
  }
  if (cluster_.log_exists) return Status::Ok();
  cluster_.log_exists = true;
  return WriteWhole(*disk_, kClusterName, EncodeClusterFile(cluster_));
}

Status DataDirectory::SetMembers(const std::vector<Member>& members) {
  if (members == cluster_.members && members_written_) return Status::Ok();
  cluster_.members = members;
  Status written = WriteWhole(*disk_, kClusterName, EncodeClusterFile(cluster_));
  members_written_ = written.ok();
  return written;
}

void DataDirectory::KeepLives(const env::KnownPeers& peers) {
  disk_->InBackground(
      [disk = disk_, content = EncodeLivesFile(peers)] { return WriteWhole(*disk, kLivesName, content); },
      [](const Status& status) {
        if (!status.ok()) LogWarn("cannot note how far the other members are: " + status.message());
      });
}

Result<std::string> DataDirectory::Disown() {
  return BeginArchive(*disk_, kClusterName);
}

Status DataDirectory::RememberPeer(ReplicaId peer, std::uint64_t directory) {
  peers_[peer] = directory;
  return WriteWhole(*disk_, kPeersName, EncodePeersFile(peers_));
}

}  // namespace quorate::server
