// ServeConfig: what `quorate serve` was asked for, checked, and the identities that follow from it.
//
// Filled by cli/ (flags beat environment beats file), validated here once. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/log_setup.h"
#include "base/result.h"
#include "consensus/core.h"
#include "coord/cluster/types.h"
#include "coord/space/types.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "host/auto_compaction.h"

namespace quorate::server {

namespace consul {
struct Settings;
}
namespace zookeeper {
struct Settings;
}

using env::HostPort;
// "HOST:PORT"; an etcd-style URL, "http://HOST:PORT" or "https://HOST:PORT", is understood as well.
Result<HostPort> ParseAddress(std::string_view text);

// Where clients are served, or told to go: a port, or a socket file.
struct ClientAddress {
  HostPort host_port;
  bool tls = false;
  std::string ToUrl() const;
  friend bool operator==(const ClientAddress&, const ClientAddress&) = default;
};

struct SpaceAddress {  // it leads to that space and no other
  std::string space;
  coord::SpacePort::Wire protocol = coord::SpacePort::Wire::kEtcd;
  ClientAddress address;
};

// Restrictions on plain HTTP at the etcd and admin ports. server/ports/http_policy.h enforces them.
struct HttpAccess {
  std::set<std::string> origins;  // --cors. Empty allows all.
  std::set<std::string> hosts;    // --host-whitelist. Empty allows all.
  bool gateway = true;
  bool insecure_admin_gateway = false;
};

struct Member {
  ReplicaId id;
  std::string name;
  HostPort peer;
  friend bool operator==(const Member&, const Member&) = default;
};

struct ServeFlags {  // as typed; empty = not given
  std::string name = "n1";
  std::string data_dir = "quorate.data";
  std::string protocol = "raft";
  std::string listen_peer;
  std::string advertise_peer;
  std::string initial_cluster;
  std::string cluster_token = "quorate";
  std::string listen_etcd;
  std::string advertise_etcd;
  std::string space_domain;
  std::string listen_admin;
  std::string insecure_admin_gateway;
  std::string enable_grpc_gateway;
  std::string cors;
  std::string host_whitelist;
  std::string listen_zookeeper;
  std::string zookeeper;
  std::string zoo_cfg;
  std::string listen_consul;
  std::string consul;
  std::string listen_dns;
  std::string dns;
  std::string check_networks;
  std::string snapshot_rate;
  std::string log_retention;
  std::string log_keep;
  std::string memory = "512MiB";
  std::string initial_cluster_state;
  std::string auth_token = "simple";
  std::string auth_token_ttl = "300";
  std::string bcrypt_cost = "10";
  std::string quota_backend_bytes;
  std::string auto_compaction_mode = "periodic";
  std::string auto_compaction_retention = "0";
  std::string feature_level_max;
  std::string max_request_bytes = "1572864";
  std::string max_txn_ops = "128";
  std::string max_concurrent_streams = "4096";
  std::string reactors;
  std::string main_thread_connections = "1";
  std::string watch_progress_interval = "10m";
  std::string cert_file;
  std::string key_file;
  std::string trusted_ca_file;
  std::string client_cert_auth;
  std::string auto_tls;
  std::string client_crl_file;
  std::string client_cert_allowed_hostname;
  std::string peer_cert_file;
  std::string peer_key_file;
  std::string peer_trusted_ca_file;
  std::string peer_client_cert_auth;
  std::string peer_auto_tls;
  std::string peer_crl_file;
  std::string peer_cert_allowed_cn;
  std::string peer_cert_allowed_hostname;
  std::string cipher_suites;
  std::string tls_min_version = "TLS1.2";
  std::string join;
  std::string databases;
  std::string heartbeat_interval;  // as etcd's, in milliseconds, or a time
  std::string election_timeout;
  std::string log_level = "info";
  std::string log_outputs = "stderr";  // or stdout, systemd/journal, files; etcd's "default" is stderr
  std::string logger = "text";         // or zap: JSON, as etcd's
};

// How a flag's text is written; base/quantities.h reads it.
enum class FlagKind {
  kText,    // as it is typed
  kList,    // parts between commas, blanks around them
  kNumber,  // a count
  kTime,    // "72h0m0s"; a number alone where the flag has a unit of its own
  kSize,    // "8GiB", "8589934592"
  kSwitch,  // true or false; true when it stands alone
};

// The parts in which people look for a flag, in the order of help, the example file and docs/reference/configure.md.
enum class FlagGroup { kMember, kCluster, kClients, kTls, kStorage, kLimits, kLog, kHidden };
std::string_view FlagGroupTitle(FlagGroup group);  // empty: nobody is shown its flags

// The one list of the flags: command line, environment, file, help and docs/reference/configure.md are made from it.
struct FlagSpec {
  std::string_view name;  // without the dashes
  std::string ServeFlags::*field;
  FlagKind kind;
  FlagGroup group;
  std::string_view value_name;  // what stands for its value: "HOST:PORT"; empty for a switch
  std::string_view
      default_value;      // what holds when it is not given, as it is typed; empty: nothing, or what `help` says
  std::string_view unit;  // of a number that stands alone
  std::string_view help;
  bool common = false;  // `serve --help` explains it; the others are for --help-all and the manual page
};
const std::vector<FlagSpec>& ServeFlagSpecs();

// Who writes etcd's name of a flag, or mistypes ours, is told which is meant: "--listen-client-urls is etcd's: here it
// is
// --listen-etcd...". `name` may have dashes in front, and what it names in the answer has `dashes`. Empty: no idea.
std::string SuggestFlag(std::string_view name, std::string_view dashes);

inline constexpr std::uint64_t kDefaultLogKeepBytes = std::uint64_t{256} << 20;
inline constexpr std::int64_t kDefaultQuotaBytes = std::int64_t{2} << 30;  // etcd's
inline constexpr std::uint64_t kDefaultHeartbeatNs = 50'000'000;
inline constexpr std::uint64_t kDefaultElectionNs = 300'000'000;

struct ServeConfig {
  std::string name;
  std::string data_dir;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  std::string token;
  std::vector<Member> members;            // ascending by id; of the initial cluster, later those of the member table
  ReplicaId self;                         // one of them
  ClusterId cluster;                      // 0 while joining and not yet told
  std::vector<ReplicaId> initial_voters;  // what consensus begins with when the log says nothing; never changes
  std::optional<std::vector<HostPort>> join;  // whom a member without data asks for admission; nothing = it begins one
  bool rejoining = false;             // it was set back, and asks until it is admitted (node/directory/data_archive.h)
  HostPort advertise_peer;            // where the others reach this member; port 0 = nobody said
  HostPort listen_peer;               // port 0 = none: a lone server
  bool listen_peer_explicit = false;  // by --listen-peer: stays when the cluster file names another address
  bool advertise_peer_explicit = false;       // by --advertise-peer: the member moves there
  std::vector<Member> flag_members;           // names and addresses in --initial-cluster, whatever the directory says
  std::vector<ClientAddress> listen_etcd;     // empty = none
  HostPort listen_admin;                      // port 0 = none
  bool uses_etcd_flags = false;               // it was started with those: the log advises none of `quorate serve`
  std::vector<ClientAddress> listen_metrics;  // /metrics and health without the rest of the client port
  std::vector<std::string> advertise_etcd;    // URLs
  env::TlsOptions etcd_tls;                   // of the client port
  env::TlsOptions peer_tls;                   // of the links to the other members, in both directions
  std::int64_t quota_bytes = kDefaultQuotaBytes;  // of the keyspace; 0 = no limit
  host::CompactionPolicy auto_compaction;
  std::uint32_t feature_level_max = coord::kFeatureLevelMax;  // the cluster is not raised above it
  std::size_t max_request_bytes = 0;
  std::size_t max_txn_operations = 0;
  std::uint32_t max_streams = 0;              // that a client may have open on one connection
  std::optional<std::size_t> worker_threads;  // beside home; nothing: as suits the machine
  std::size_t main_thread_connections = 1;
  std::uint64_t watch_progress_interval_ns = 0;
  std::uint64_t snapshot_rate_bytes = 0;  // a second, of snapshots sent to other members; 0 = no limit
  std::uint64_t log_retention_ns = 0;     // how long released segments of the log are kept; 0 = not at all
  std::uint64_t log_keep_bytes = kDefaultLogKeepBytes;  // of the log, for a linked member that is behind
  std::string auth_token;                               // "simple", or "jwt" and its options
  std::uint64_t auth_token_ttl_ms = 0;
  int bcrypt_cost = 0;
  std::uint64_t memory_bytes = 0;  // for the keyspace: index, cache, what is not yet durable, the engine's own
  std::uint64_t heartbeat_ns = kDefaultHeartbeatNs;
  std::uint64_t election_ns = kDefaultElectionNs;  // silence of a leader this long to twice this: somebody stands
  std::string databases;  // the file that names those that take part in transactions; empty: none
  std::vector<SpaceAddress> listen_spaces;
  std::vector<std::string> space_domains;  // in small letters
  HttpAccess http;
  LogSetup log;
  std::shared_ptr<const zookeeper::Settings> zookeeper;  // null: that port is closed
  std::shared_ptr<const consul::Settings> consul;
};

bool IsWildcard(const std::string& host);  // it stands for all of the machine's addresses

// Returns true if a listener with these options refuses a client that shows no certificate.
bool RequiresCertificate(const env::TlsOptions& tls);

// "https://HOST:PORT" with TLS between the members, else "http://HOST:PORT".
std::string PeerUrl(const ServeConfig& config, const HostPort& peer);

// ", etcd on 127.0.0.1:2379, admin on 127.0.0.1:7070": every port that is open, and of each that is not what opens it.
std::string DescribePorts(const ServeConfig& config);

// INVALID_ARGUMENT names the flag and what to write instead.
Result<ServeConfig> Validate(const ServeFlags& flags);

// INVALID_ARGUMENT: the first members do not have this one among them, which who begins a cluster must be. A member
// with data may have another name than it had then.
Status CheckSelf(const ServeConfig& config);

// Ids are hashes of names, peer addresses and the token, so every member computes the same.
ReplicaId MakeReplicaId(std::string_view name, const HostPort& peer, std::string_view token);
ClusterId MakeClusterId(const std::vector<Member>& members, std::string_view token);
// The identities of a cluster that begins with config->members.
void SetIdentities(ServeConfig* config);

}  // namespace quorate::server
