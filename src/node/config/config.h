// Defines the configuration of `quorate serve`. ServeFlags holds the flags as text, and Validate() turns them into a
// ServeConfig, which includes the member ids and the cluster id.
//
// The code in cli/ fills in ServeFlags. The command line overrides the environment, which overrides the configuration
// file. All types here are plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/etcd_version.h"
#include "base/ids.h"
#include "base/log_setup.h"
#include "base/result.h"
#include "base/time_units.h"
#include "consensus/core.h"
#include "coord/changes/change_list.h"
#include "coord/cluster/types.h"
#include "coord/space/types.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "host/auto_compaction.h"
#include "lifecycle/member.h"
#include "node/process/ignored_setting.h"

namespace quorate::server {

namespace consul {
struct Settings;
}
namespace zookeeper {
struct Settings;
}

// An address that is served or advertised to clients: a TCP port or a socket file.
struct ClientAddress {
  HostPort host_port;
  bool tls = false;
  std::string ToUrl() const;
  friend bool operator==(const ClientAddress&, const ClientAddress&) = default;
};

// A client address that serves only one space.
struct SpaceAddress {
  std::string space;
  coord::SpacePort::Wire protocol = coord::SpacePort::Wire::kEtcd;
  ClientAddress address;
};

// Restrictions on plain HTTP at the etcd and admin ports. server/ports/http_policy.h enforces them.
struct HttpAccess {
  std::set<std::string> origins;  // --cors. "*" allows all.
  std::set<std::string> hosts;    // --host-whitelist. Empty allows all.
  bool gateway = true;
  bool insecure_admin_gateway = false;
};

// The keys that each kind of port admits, with --listed-keys. server/credentials/key_list_keeper.h fills them in.
struct PortKeys {
  std::shared_ptr<env::ListedKeys> nodes, clients, zookeeper_clients;
};

// The backups that the node takes by itself. The values are the flags of `quorate snapshot save`.
struct BackupSchedule {
  std::string directory;  // Empty if it takes none.
  std::uint64_t interval_seconds = 0;
  std::uint64_t keep_count = 0;
  std::uint64_t bytes_max = 0;
};

// Bounds on the age of the reads that may be stale, for the ports of each protocol. Zero means no bound.
struct StalenessBounds {
  std::uint64_t etcd_ns = 0, zookeeper_ns = 0, consul_ns = 0;
};

// The flags of `quorate serve`, as the user typed them. An empty string means that the flag was not given.
struct ServeFlags {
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
  std::string wal_dir;
  std::string etcd_version{kEtcdVersion};
  std::string drain_timeout = "5s";
  std::string max_learners = "1";
  std::string strict_reconfig_check = "true";
  std::string grpc_keepalive_min_time = "5s";
  std::string snapshot_rate;
  std::string log_retention;
  std::string log_keep;
  std::string backup_dir;
  std::string backup_every = "1h";
  std::string backup_keep = "24";
  std::string backup_size = "8GiB";
  std::string journal;
  std::string journal_exclude;
  std::string journal_size = "64MiB";
  std::string journal_retention = "30d";
  std::string disk_stall_timeout = "1s";
  std::string memory;
  std::string memory_guard = "true";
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
  std::string warning_unary_request_duration = "300ms";
  std::string warning_apply_duration = "100ms";
  std::string require_auth;
  std::string insecure;
  std::string listed_keys;
  std::string backup_secret_file;
  std::string allow_anonymous_dns;
  std::string tls_dir;
  std::string cert_file;
  std::string key_file;
  std::string trusted_ca_file;
  std::string client_cert_auth;
  std::string auto_tls;
  std::string client_crl_file;
  std::string client_cert_allowed_hostname;
  std::string peer_cert_file;
  std::string peer_key_file;
  std::string peer_client_cert_file;
  std::string peer_client_key_file;
  std::string peer_trusted_ca_file;
  std::string peer_client_cert_auth;
  std::string peer_auto_tls;
  std::string peer_crl_file;
  std::string peer_cert_allowed_cn;
  std::string peer_cert_allowed_hostname;
  std::string cipher_suites;
  std::string tls_min_version = "TLS1.2";
  std::string tls_max_version;
  std::string join;
  std::string zone;
  std::string role = "regular";
  std::string max_staleness;
  std::string databases;
  std::string heartbeat_interval;  // A duration, or milliseconds as in etcd.
  std::string election_timeout;
  std::string log_level = "info";
  std::string log_outputs = "stderr";  // Also stdout, systemd/journal or files. "default" means stderr.
  std::string logger = "text";         // "zap" selects etcd's JSON format.
};

// The syntax of a flag's value. The parsers are in base/quantities.h.
enum class FlagKind {
  kText,  // Used verbatim.
  kList,  // Comma-separated. Blanks around the items are ignored.
  kNumber,
  kTime,    // "72h0m0s", or a bare number if the flag has a default unit.
  kSize,    // "8GiB", "8589934592"
  kSwitch,  // "true" or "false". A flag without a value is true.
};

// The sections of the help text, the example file and docs/reference/configure.md, in their order of appearance.
enum class FlagGroup { kMember, kCluster, kClients, kTls, kStorage, kLimits, kLog, kHidden };
std::string_view FlagGroupTitle(FlagGroup group);  // Empty if the group's flags are hidden.

// Describes one flag. The command line parser, the environment variables, the configuration file, the help text and
// docs/reference/configure.md are all derived from ServeFlagSpecs().
struct FlagSpec {
  std::string_view name;  // Without the leading dashes.
  std::string ServeFlags::*field;
  FlagKind kind;
  FlagGroup group;
  std::string_view value_name;  // The placeholder in the help text, such as "HOST:PORT". Empty for a switch.
  // The default, as a user would type it. Empty if there is none, or if `help` describes it.
  std::string_view default_value;
  std::string_view unit;  // The unit of a bare number.
  std::string_view help;
  bool common = false;  // Explained by `serve --help`, not only by --help-all and the manual page.
};
const std::vector<FlagSpec>& ServeFlagSpecs();

// Returns a hint for an unknown flag: the equivalent of an etcd flag, or the closest match for a typo. Returns an empty
// string if there is no hint. `name` may have leading dashes. Flags in the hint are prefixed with `dashes`.
std::string SuggestFlag(std::string_view name, std::string_view dashes);

inline constexpr std::uint64_t kDefaultLogKeepBytes = std::uint64_t{256} << 20;
inline constexpr std::int64_t kDefaultQuotaBytes = std::int64_t{2} << 30;  // Same as etcd.
inline constexpr std::uint64_t kDefaultHeartbeatNs = 50 * kMillisecond;
inline constexpr std::uint64_t kDefaultElectionNs = 300 * kMillisecond;

struct ServeConfig {
  std::string name;
  std::string data_dir;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  std::string token;
  std::string flag_token;       // From --cluster-token, even if the data directory differs.
  std::vector<Member> members;  // Sorted by id. First the initial cluster, later the member table.
  ReplicaId self;               // The id of this member.
  ClusterId cluster;            // Zero until a joining node has learned the id.
  // The voters that consensus uses until the log changes the membership. Never changes.
  std::vector<ReplicaId> initial_voters;
  // The peers that a node without data asks for admission. If unset, the node bootstraps a cluster.
  std::optional<std::vector<HostPort>> join;
  // The node was rolled back, and retries joining until it is admitted. See node/directory/data_archive.h.
  bool rejoining = false;
  HostPort advertise_peer;                 // The address that other members dial. Port 0 if not given.
  HostPort listen_peer;                    // Port 0 means no peer port, as on a single node.
  bool listen_peer_explicit = false;       // Set by --listen-peer, which overrides the address in the cluster file.
  bool advertise_peer_explicit = false;    // Set by --advertise-peer. The member table is updated to match.
  std::vector<Member> flag_members;        // From --initial-cluster, even if the data directory differs.
  std::vector<ClientAddress> listen_etcd;  // Empty if the port is closed.
  HostPort listen_admin;                   // Port 0 if the port is closed.
  bool uses_etcd_flags = false;            // Started with etcd's flags, so the log suggests no `quorate serve` flags.
  bool force_new_cluster = false;          // etcd's --force-new-cluster.
  std::vector<ClientAddress> listen_metrics;      // These addresses serve only /metrics and health checks.
  std::vector<std::string> advertise_etcd;        // URLs.
  env::TlsOptions etcd_tls;                       // For the client port.
  env::TlsOptions peer_tls;                       // For incoming and outgoing peer links.
  std::int64_t quota_bytes = kDefaultQuotaBytes;  // Limits the keyspace. Zero means no limit.
  host::CompactionPolicy auto_compaction;
  std::uint32_t feature_level_max = coord::kFeatureLevelMax;  // Caps the cluster's feature level.
  std::size_t max_request_bytes = 0;
  std::size_t max_txn_operations = 0;
  std::uint32_t max_streams = 0;              // Concurrent streams per client connection.
  std::optional<std::size_t> worker_threads;  // If unset, chosen from the number of cores.
  std::size_t main_thread_connections = 1;
  std::uint64_t watch_progress_interval_ns = 0;
  std::uint64_t slow_request_ns = 0;
  std::uint64_t slow_apply_ns = 0;
  std::uint64_t snapshot_rate_bytes = 0;                // Bytes per second for outgoing snapshots. Zero means no limit.
  std::uint64_t log_retention_ns = 0;                   // How long released log segments are kept. Zero keeps none.
  std::uint64_t log_keep_bytes = kDefaultLogKeepBytes;  // Log kept for a connected follower that lags.
  std::uint64_t disk_stall_ns = kSecond;
  std::optional<coord::ChangeScope> journal;  // Unset if the change journal is off.
  std::uint64_t journal_bytes = 0;
  std::uint64_t journal_retention_ns = 0;
  std::string auth_token;  // "simple", or "jwt" and its options.
  std::uint64_t auth_token_ttl_ms = 0;
  int bcrypt_cost = 0;
  std::uint64_t memory_bytes = 0;  // The keyspace's budget: index, cache, unflushed writes and storage engine.
  std::uint64_t heartbeat_ns = kDefaultHeartbeatNs;
  std::uint64_t election_ns = kDefaultElectionNs;  // The actual timeout is between this and twice this.
  std::string databases;                           // The file that lists SQL databases for transactions. May be empty.
  std::vector<SpaceAddress> listen_spaces;
  std::vector<std::string> space_domains;   // In lower case.
  std::vector<HostPort> more_listen_peers;  // Further addresses of the peer port, from etcd's --listen-peer-urls.
  std::string wal_dir;  // Empty if the log belongs in `data_dir`. See node/directory/log_location.h.
  std::string etcd_version{kEtcdVersion};
  std::uint64_t drain_timeout_ns = 5 * kSecond;
  std::uint64_t ping_min_interval_ns = 5 * kSecond;
  std::size_t max_learners = 1;
  bool strict_reconfig_check = true;
  bool memory_guard = true;
  std::uint64_t memory_limit_bytes = UINT64_MAX;  // Of the process at its start. It sizes the clients' buffers.
  std::string zone;  // This and `role` only seed the cluster's table (server/services/site_seeder.h).
  coord::NodeRole role = coord::NodeRole::kRegular;
  StalenessBounds max_staleness;
  HttpAccess http;
  bool require_auth = false;   // No listener serves data without credentials. See node/config/require_auth.h.
  bool anonymous_dns = false;  // DNS ports are exempt from require_auth.
  bool insecure = false;       // The operator has declared the cluster open.
  std::string zoo_cfg;         // The path of the zoo.cfg, or empty.
  std::string tls_dir;
  std::optional<PortKeys> listed_keys;
  std::string backup_secret_file;
  BackupSchedule backups;
  bool in_pod = false;  // Started by `quorate kubernetes serve`.
  std::vector<IgnoredSetting> ignored_settings;
  LogSetup log;
  std::shared_ptr<const zookeeper::Settings> zookeeper;  // Null if the ZooKeeper port is not configured.
  std::shared_ptr<const consul::Settings> consul;
};

// Returns true if `host` stands for all addresses of the machine.
bool IsWildcard(const std::string& host);

// Returns the address to bind for the peer port or one of ZooKeeper's ports. With a zoo.cfg, 0.0.0.0 serves IPv6 too.
HostPort ZooKeeperBindAddress(const ServeConfig& config, const HostPort& address);

// Returns true if a listener with these options refuses a client that shows no certificate.
bool RequiresCertificate(const env::TlsOptions& tls);

// Returns "https://HOST:PORT" if the peer links use TLS, and "http://HOST:PORT" otherwise.
std::string PeerUrl(const ServeConfig& config, const HostPort& peer);

// Lists the open ports for the startup log, as in ", etcd on 127.0.0.1:2379, admin on 127.0.0.1:7070". Unless the node
// was started with etcd's flags, also says how to open a closed client or admin port.
std::string DescribePorts(const ServeConfig& config);

// Validates and parses the flags. Returns INVALID_ARGUMENT with the name of the invalid flag and a suggested fix.
Result<ServeConfig> Validate(const ServeFlags& flags);

// Returns INVALID_ARGUMENT if --initial-cluster does not list this node. This is required only to bootstrap a cluster.
// A node that already has data may have been renamed since then.
Status CheckSelf(const ServeConfig& config);

// Ids are hashes of the names, the peer addresses and the token, so all members compute the same ids.
ReplicaId MakeReplicaId(std::string_view name, const HostPort& peer, std::string_view token);
ClusterId MakeClusterId(const std::vector<Member>& members, std::string_view token);
// Sets `cluster`, `self` and `initial_voters` for a cluster that is bootstrapped with config->members.
void SetIdentities(ServeConfig* config);

}  // namespace quorate::server
