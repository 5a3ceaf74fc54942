// DataDirectory: the data directory's own files. The lock; "cluster", who this member and the others are, and its own
// random id; "peers", the directory ids of the other members as this one first saw them; "lives", what it remembers of
// their starts and of how far their logs were durable (env/incarnation_tracker.h).
//
// Opened by Node before anything else. Thread rule: blocking; at start, and once per peer and life of a cluster.
//
// Invariants:
//  1. "cluster" is durable before the log exists, and says so durably once it does: a log that is missing later is
//  loss.
//  2. A peer's directory id is durable in "peers" before the first link to it is used. So a member that comes back with
//  an
//     empty directory under its old id, having forgotten its votes and acknowledgements, is refused by all it ever met.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "env/disk.h"
#include "env/incarnation_tracker.h"
#include "env/random.h"
#include "node/config/config.h"
#include "node/config/zookeeper/server_list.h"

namespace quorate::server {

// Contents of "cluster"; the bytes are in docs/dev/disk-format.md.
struct ClusterFile {
  std::string token;
  std::vector<Member> members;  // as of the member table when it last changed; the first ones at first
  std::uint64_t directory = 0;
  bool log_exists = false;
  ClusterId cluster;
  ReplicaId self;
  std::vector<ReplicaId> initial_voters;  // see ServeConfig
};
std::string EncodeClusterFile(const ClusterFile& file);
Result<ClusterFile> DecodeClusterFile(std::string_view content);
Result<ClusterFile> ReadClusterFile(env::Disk& disk, const std::string& path = "cluster");

using PeerDirectories = std::map<ReplicaId, std::uint64_t>;
std::string EncodePeersFile(const PeerDirectories& peers);
Result<PeerDirectories> DecodePeersFile(std::string_view content);

std::string EncodeLivesFile(const env::KnownPeers& peers);
Result<env::KnownPeers> DecodeLivesFile(std::string_view content);

// The file "zoo-servers" records the server lines of a zoo.cfg.
std::string EncodeServerListFile(const zookeeper::ServerListRecord& record);
Result<zookeeper::ServerListRecord> DecodeServerListFile(std::string_view content);

// Returns true if the directory has files of etcd. server/switching handles those before DataDirectory::Open.
bool HoldsEtcdData(const env::Disk& disk);
// If this file exists, member/ only imitates etcd's files (server/services/etcd_layout.h).
inline constexpr const char* kImitationMarker = "member/quorate.txt";

class DataDirectory {
 public:
  // Locks it. A new one gets its cluster file, after `join` has filled in who this member is unless it is alone; an
  // old one overrides config's members, identities and token by its own. One that was set back is emptied first, and
  // asks those whom it knew for admission. DATA_LOSS: damaged, or incomplete.
  // FAILED_PRECONDITION: it is another member's, or in use. A member may have another name than before.
  static Result<DataDirectory> Open(env::Disk& disk, env::Random& random, ServeConfig* config,
                                    const std::function<Status(ServeConfig*)>& join);
  // The steps of Open, for a caller that joins between them.
  static Result<DataDirectory> BeginOpen(env::Disk& disk, ServeConfig* config);
  bool IsEmpty() const;
  bool NeedsIdentity(const ServeConfig& config) const;
  Status FinishOpen(env::Random& random, ServeConfig* config);

  // The log is open; `fresh`: it was made just now. DATA_LOSS when it had been there before.
  Status LogOpened(bool fresh);
  // The members are others now, or elsewhere. Durable when it returns.
  Status SetMembers(const std::vector<Member>& members);
  Status RememberPeer(ReplicaId peer, std::uint64_t directory);
  // Set if a zoo.cfg defines the members. After Open(), `latest` holds the lines of this start.
  const std::optional<zookeeper::ServerListRecord>& server_list() const { return server_list_; }
  Status SetServerList(const zookeeper::ServerListRecord& record);  // Durable when it returns.
  // Durable a moment later.
  void KeepLives(const env::KnownPeers& peers);
  // This member has forgotten what it promised: no start goes on under its id. The folder where its content is kept.
  Result<std::string> Disown();
  std::uint64_t id() const { return cluster_.directory; }
  const PeerDirectories& peers() const { return peers_; }
  const env::KnownPeers& lives() const { return lives_; }  // as of the start

 private:
  explicit DataDirectory(env::Disk& disk) : disk_(&disk) {}
  Status CheckNew() const;
  Status Create(const ServeConfig& config, env::Random& random);
  Status Load(ServeConfig* config);
  Status CheckRenamed(const Member& self, const ServeConfig& config) const;
  Status LoadPeers();
  Status MarkIfAlone(ServeConfig* config);
  Status LoadServerList(const zookeeper::ServerList& list, const zookeeper::EnsembleSettings& ensemble);
  Status RecordOriginalList(const zookeeper::EnsembleSettings& ensemble);
  Status ArchiveIfCopied(const ServeConfig& config);
  Status PrepareEmpty(ServeConfig* config);
  Status PrepareReturn(const std::string& folder, ServeConfig* config) const;

  env::Disk* disk_;
  std::string path_;  // for messages
  ClusterFile cluster_;
  bool members_written_ = true;
  PeerDirectories peers_;
  env::KnownPeers lives_;
  std::optional<zookeeper::ServerListRecord> server_list_;
};

}  // namespace quorate::server
