// Defines the flags of `quorate serve`, and the suggestions for unknown flags.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/spelling/closest_match.h"
#include "node/config/config.h"

namespace quorate::server {
namespace {

using Kind = FlagKind;
using Group = FlagGroup;
using Flags = ServeFlags;
constexpr bool kCommon = true;

const std::vector<FlagSpec>& MemberFlags() {
  static const std::vector<FlagSpec> flags{
      {"name", &Flags::name, Kind::kText, Group::kMember, "NAME", "n1", "", "this member's name in --initial-cluster",
       kCommon},
      {"data-dir", &Flags::data_dir, Kind::kText, Group::kMember, "DIR", "quorate.data", "",
       "directory for all persistent data; created if missing", kCommon},
      {"listen-admin", &Flags::listen_admin, Kind::kText, Group::kMember, "HOST:PORT", "127.0.0.1:7070", "",
       "address for /metrics, /health and the status page; disabled by none, or if only --listen-etcd is given",
       kCommon},
      {"listen-zookeeper", &Flags::listen_zookeeper, Kind::kList, Group::kMember, "HOST:PORT,...", "", "",
       "addresses for ZooKeeper clients, usually port 2181"},
      {"zookeeper", &Flags::zookeeper, Kind::kList, Group::kMember, "KEY=VALUE,...", "", "",
       "ZooKeeper settings, named as in zoo.cfg; may be repeated"},
      {"zoo-cfg", &Flags::zoo_cfg, Kind::kText, Group::kMember, "FILE", "", "",
       "zoo.cfg file that sets the members, data directory and ports; etcd and admin ports open only if set "
       "explicitly"},
      {"listen-consul", &Flags::listen_consul, Kind::kList, Group::kMember, "HOST:PORT,...", "", "",
       "addresses for Consul clients, usually port 8500; uses the TLS settings of --listen-etcd unless prefixed with "
       "http://"},
      {"consul", &Flags::consul, Kind::kList, Group::kMember, "KEY=VALUE,...", "", "",
       "Consul settings, named as in Consul's configuration; may be repeated"},
      {"listen-dns", &Flags::listen_dns, Kind::kList, Group::kMember, "HOST:PORT,...", "", "",
       "addresses for DNS queries about Consul services and nodes, usually port 8600"},
      {"dns", &Flags::dns, Kind::kList, Group::kMember, "KEY=VALUE,...", "", "", "DNS settings; may be repeated"},
      {"check-networks", &Flags::check_networks, Kind::kList, Group::kMember, "CIDR,...", "", "",
       "networks that HTTP, TCP, UDP and gRPC health checks may connect to; none if unset"},
      {"protocol", &Flags::protocol, Kind::kText, Group::kCluster, "NAME", "raft", "",
       "consensus protocol: raft, paxos or zab; must match on all members and cannot be changed", kCommon},
      {"initial-cluster", &Flags::initial_cluster, Kind::kList, Group::kCluster, "NAME=HOST:PORT,...", "", "",
       "names and peer addresses of all initial members; after the first start, only extra addresses to try", kCommon},
      {"join", &Flags::join, Kind::kSwitch, Group::kCluster, "", "false", "",
       "join a running cluster after `quorate member add`; --initial-cluster lists its members", kCommon},
      {"initial-cluster-state", &Flags::initial_cluster_state, Kind::kText, Group::kCluster, "STATE", "", "",
       "new or existing; existing is the same as --join"},
      {"listen-peer", &Flags::listen_peer, Kind::kText, Group::kCluster, "HOST:PORT", "", "",
       "address for peer connections; defaults to this member's address in --initial-cluster", kCommon},
      {"advertise-peer", &Flags::advertise_peer, Kind::kText, Group::kCluster, "HOST:PORT", "", "",
       "address at which peers reach this member; changing it updates the member's peer address"},
      {"cluster-token", &Flags::cluster_token, Kind::kText, Group::kCluster, "TEXT", "quorate", "",
       "token that distinguishes clusters with the same addresses"},
      {"zone", &Flags::zone, Kind::kText, Group::kCluster, "NAME", "", "",
       "this member's site or rack; used unless the cluster has a zone for it already (`quorate space node`)"},
      {"role", &Flags::role, Kind::kText, Group::kCluster, "ROLE", "regular", "",
       "regular, tie-breaker, read-replica or standby; used unless the cluster has a role for it already. A "
       "tie-breaker defaults to --listen-etcd none, --reactors 0 and --memory 64MiB"},
      {"heartbeat-interval", &Flags::heartbeat_interval, Kind::kTime, Group::kCluster, "TIME", "50ms", "ms",
       "time between leader heartbeats, at least 10ms; set it to about the round-trip time between members"},
      {"election-timeout", &Flags::election_timeout, Kind::kTime, Group::kCluster, "TIME", "300ms", "ms",
       "time without a leader before a member starts an election, at most 50s; must be at least 5 times "
       "--heartbeat-interval and match on all members"},
      {"max-learners", &Flags::max_learners, Kind::kNumber, Group::kCluster, "NUMBER", "1", "",
       "maximum number of learners, checked by the member that is asked to add one; a cluster with spaces has no "
       "limit"},
      {"strict-reconfig-check", &Flags::strict_reconfig_check, Kind::kSwitch, Group::kCluster, "", "true", "",
       "refuse to add a member unless the reachable voters are a majority of the larger cluster; removals are always "
       "checked"},
      {"feature-level-max", &Flags::feature_level_max, Kind::kNumber, Group::kCluster, "NUMBER", "", "",
       "maximum feature level of the cluster, to keep downgrades possible; at least 12, and by default the highest "
       "level that all members support"},
  };
  return flags;
}

const std::vector<FlagSpec>& ClientFlags() {
  static const std::vector<FlagSpec> flags{
      {"listen-etcd", &Flags::listen_etcd, Kind::kList, Group::kClients, "HOST:PORT,...", "127.0.0.1:2379", "",
       "addresses for etcd clients; unix://PATH is a Unix socket, ADDRESS=SPACE serves that space, and none disables "
       "the port",
       kCommon},
      {"advertise-etcd", &Flags::advertise_etcd, Kind::kList, Group::kClients, "HOST:PORT,...", "", "",
       "addresses at which clients reach this member; defaults to --listen-etcd", kCommon},
      {"space-domain", &Flags::space_domain, Kind::kList, Group::kClients, "DOMAIN,...", "", "",
       "route clients whose TLS server name is SPACE.DOMAIN to that space"},
      {"max-staleness", &Flags::max_staleness, Kind::kList, Group::kClients, "TIME,...", "", "",
       "maximum age of serializable, ZooKeeper and ?stale reads, like 2s; etcd=TIME, zookeeper=TIME or consul=TIME "
       "applies to one protocol"},
      {"enable-grpc-gateway", &Flags::enable_grpc_gateway, Kind::kSwitch, Group::kClients, "", "true", "",
       "serve etcd's API as JSON under /v3/ on the etcd and admin ports"},
      {"cors", &Flags::cors, Kind::kList, Group::kClients, "ORIGIN,...", "", "",
       "let web pages of these other origins call the HTTP ports; * allows all"},
      {"host-whitelist", &Flags::host_whitelist, Kind::kList, Group::kClients, "HOST,...", "*", "",
       "refuse HTTP requests without TLS on the etcd and admin ports unless their Host header names one of these; "
       "browsers may then use these names on every port"},
      {"databases", &Flags::databases, Kind::kText, Group::kClients, "FILE", "", "",
       "file that lists the SQL databases used in transactions; this member resolves transactions that clients abandon "
       "there"},
      {"auth-token", &Flags::auth_token, Kind::kList, Group::kClients, "TYPE,...", "simple", "",
       "token type: simple, or jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m (HMAC methods such as HS256 "
       "take only priv-key)"},
      {"auth-token-ttl", &Flags::auth_token_ttl, Kind::kTime, Group::kClients, "TIME", "300", "s",
       "how long a simple token stays valid after its last use"},
      {"bcrypt-cost", &Flags::bcrypt_cost, Kind::kNumber, Group::kClients, "NUMBER", "10", "",
       "cost of hashing a password, 4 to 31; each step doubles it"},
      {"watch-progress-notify-interval", &Flags::watch_progress_interval, Kind::kTime, Group::kClients, "TIME", "10m",
       "", "time between progress notifications to idle watches that request them"},
      {"grpc-keepalive-min-time", &Flags::grpc_keepalive_min_time, Kind::kTime, Group::kClients, "TIME", "5s", "",
       "shortest time between a gRPC client's pings; a client that keeps pinging faster is disconnected"},
      {"drain-timeout", &Flags::drain_timeout, Kind::kTime, Group::kClients, "TIME", "5s", "",
       "how long to wait for requests in flight after SIGTERM or SIGINT"},
      {"etcd-version", &Flags::etcd_version, Kind::kText, Group::kClients, "VERSION", kEtcdVersion, "",
       "etcd version to report to clients and installers; changes nothing else"},
  };
  return flags;
}

const std::vector<FlagSpec>& TlsFlags() {
  static const std::vector<FlagSpec> flags{
      {"require-auth", &Flags::require_auth, Kind::kSwitch, Group::kTls, "", "false", "",
       "serve no data without credentials, on any port and in any space; set it on all members", kCommon},
      {"tls-dir", &Flags::tls_dir, Kind::kText, Group::kTls, "DIR", "", "",
       "this member's folder from `quorate tls`; supplies the certificate files of all ports", kCommon},
      {"insecure", &Flags::insecure, Kind::kSwitch, Group::kTls, "", "false", "",
       "declare the cluster open: found it although other machines can change it without credentials, and let anyone "
       "administer it and back it up until it has users",
       kCommon},
      {"listed-keys", &Flags::listed_keys, Kind::kSwitch, Group::kTls, "", "false", "",
       "accept a certificate only while the cluster lists its key; set by `quorate init` and `quorate join`"},
      {"backup-secret-file", &Flags::backup_secret_file, Kind::kText, Group::kTls, "FILE", "", "",
       "file with a secret that lets `quorate snapshot save` back up a cluster that has no users"},
      {"allow-anonymous-dns", &Flags::allow_anonymous_dns, Kind::kSwitch, Group::kTls, "", "false", "",
       "open DNS ports despite --require-auth; DNS queries carry no credentials"},
      {"cert-file", &Flags::cert_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificate (and chain) for the client port; enables TLS", kCommon},
      {"key-file", &Flags::key_file, Kind::kText, Group::kTls, "FILE", "", "", "private key for --cert-file", kCommon},
      {"trusted-ca-file", &Flags::trusted_ca_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM CA certificates used to verify clients; makes client certificates required", kCommon},
      {"client-cert-auth", &Flags::client_cert_auth, Kind::kSwitch, Group::kTls, "", "false", "",
       "require client certificates, and use the common name as the user name"},
      {"insecure-admin-gateway", &Flags::insecure_admin_gateway, Kind::kSwitch, Group::kTls, "", "false", "",
       "allow reads and writes on the admin port without TLS, even if client certificates are required"},
      {"auto-tls", &Flags::auto_tls, Kind::kSwitch, Group::kTls, "", "false", "",
       "use a self-signed certificate on the client port; clients must skip verification"},
      {"client-crl-file", &Flags::client_crl_file, Kind::kText, Group::kTls, "FILE", "", "",
       "certificate revocation list for clients"},
      {"client-cert-allowed-hostname", &Flags::client_cert_allowed_hostname, Kind::kText, Group::kTls, "HOST", "", "",
       "host name that every client certificate must be valid for"},
      {"peer-cert-file", &Flags::peer_cert_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificate for peer connections; enables peer TLS; set it on all members or none", kCommon},
      {"peer-key-file", &Flags::peer_key_file, Kind::kText, Group::kTls, "FILE", "", "",
       "private key for --peer-cert-file", kCommon},
      {"peer-client-cert-file", &Flags::peer_client_cert_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificate for the peer connections that this member opens; defaults to --peer-cert-file"},
      {"peer-client-key-file", &Flags::peer_client_key_file, Kind::kText, Group::kTls, "FILE", "", "",
       "private key for --peer-client-cert-file"},
      {"peer-trusted-ca-file", &Flags::peer_trusted_ca_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM CA certificates used to verify peers", kCommon},
      {"peer-client-cert-auth", &Flags::peer_client_cert_auth, Kind::kSwitch, Group::kTls, "", "false", "",
       "require certificates from connecting peers"},
      {"peer-auto-tls", &Flags::peer_auto_tls, Kind::kSwitch, Group::kTls, "", "false", "",
       "use self-signed, unverified certificates for peer TLS; set it on all members or none"},
      {"peer-crl-file", &Flags::peer_crl_file, Kind::kText, Group::kTls, "FILE", "", "",
       "certificate revocation list for peers"},
      {"peer-cert-allowed-cn", &Flags::peer_cert_allowed_cn, Kind::kText, Group::kTls, "NAME", "", "",
       "common name that every peer certificate must have"},
      {"peer-cert-allowed-hostname", &Flags::peer_cert_allowed_hostname, Kind::kText, Group::kTls, "HOST", "", "",
       "host name that every peer certificate must be valid for; an alternative to --peer-cert-allowed-cn"},
      {"tls-min-version", &Flags::tls_min_version, Kind::kText, Group::kTls, "VERSION", "TLS1.2", "",
       "minimum TLS version on the client and peer ports: TLS1.2 or TLS1.3"},
      {"tls-max-version", &Flags::tls_max_version, Kind::kText, Group::kTls, "VERSION", "", "",
       "maximum TLS version on the client and peer ports: TLS1.2 or TLS1.3; no limit if unset"},
      {"cipher-suites", &Flags::cipher_suites, Kind::kList, Group::kTls, "NAME,...", "", "",
       "TLS 1.2 cipher suites for the client and peer ports, like TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
  };
  return flags;
}

const std::vector<FlagSpec>& StorageFlags() {
  static const std::vector<FlagSpec> flags{
      {"memory", &Flags::memory, Kind::kSize, Group::kStorage, "SIZE", "512MiB", "bytes",
       "memory limit for the keyspace, at least 64MiB; values that do not fit stay on disk", kCommon},
      {"memory-guard", &Flags::memory_guard, Kind::kSwitch, Group::kStorage, "", "true", "",
       "refuse writes that add data before this node reaches the memory limit of its cgroup or machine"},
      {"quota-backend-bytes", &Flags::quota_backend_bytes, Kind::kSize, Group::kStorage, "SIZE", "2GiB", "bytes",
       "size of the keyspace at which writes are refused; negative = no limit, the default with --zoo-cfg", kCommon},
      {"auto-compaction-retention", &Flags::auto_compaction_retention, Kind::kTime, Group::kStorage, "TIME", "0", "h",
       "how long to keep old revisions, like 30m; 0 = no automatic compaction", kCommon},
      {"auto-compaction-mode", &Flags::auto_compaction_mode, Kind::kText, Group::kStorage, "MODE", "periodic", "",
       "periodic or revision; with revision, --auto-compaction-retention is the number of revisions to keep"},
      {"wal-dir", &Flags::wal_dir, Kind::kText, Group::kStorage, "DIR", "", "",
       "directory for the log, such as a dedicated disk; a data directory that has been used keeps its log where it "
       "is"},
      {"disk-stall-timeout", &Flags::disk_stall_timeout, Kind::kTime, Group::kStorage, "TIME", "1s", "",
       "time after which a write or sync of the log is overdue, at least 200ms; the node then transfers its "
       "leaderships, and after twice this time it sends its clients to other members"},
      {"log-keep", &Flags::log_keep, Kind::kSize, Group::kStorage, "SIZE", "256MiB", "bytes",
       "amount of log to keep for lagging members; a member that is further behind gets a snapshot"},
      {"log-retention", &Flags::log_retention, Kind::kTime, Group::kStorage, "TIME", "0", "",
       "how long to keep the log for `quorate snapshot restore --to-time`, like 24h"},
      {"backup-dir", &Flags::backup_dir, Kind::kText, Group::kStorage, "DIR", "", "",
       "directory in which this member saves backups of all spaces; none are taken if unset"},
      {"backup-every", &Flags::backup_every, Kind::kTime, Group::kStorage, "TIME", "1h", "",
       "time between the backups in --backup-dir"},
      {"backup-keep", &Flags::backup_keep, Kind::kNumber, Group::kStorage, "NUMBER", "24", "",
       "number of backups to keep in --backup-dir"},
      {"backup-size", &Flags::backup_size, Kind::kSize, Group::kStorage, "SIZE", "8GiB", "bytes",
       "total size above which the oldest backups in --backup-dir are removed; the newest is always kept"},
      {"journal", &Flags::journal, Kind::kText, Group::kStorage, "LEVEL", "deletions", "",
       "what to record for `quorate history`: deletions (with administrative changes), all (every write) or off"},
      {"journal-exclude", &Flags::journal_exclude, Kind::kList, Group::kStorage, "PREFIX,...", "none", "",
       "prefixes of keys and znodes that the journal leaves out"},
      {"journal-size", &Flags::journal_size, Kind::kSize, Group::kStorage, "SIZE", "64MiB", "bytes",
       "size of the journal, at least 1MiB; the oldest records go first"},
      {"journal-retention", &Flags::journal_retention, Kind::kTime, Group::kStorage, "TIME", "30d", "",
       "how long to keep the journal's records"},
  };
  return flags;
}

const std::vector<FlagSpec>& LimitFlags() {
  static const std::vector<FlagSpec> flags{
      {"max-request-bytes", &Flags::max_request_bytes, Kind::kSize, Group::kLimits, "SIZE", "1572864", "bytes",
       "maximum request size, 1KiB to 16MiB", kCommon},
      {"max-txn-ops", &Flags::max_txn_ops, Kind::kNumber, Group::kLimits, "NUMBER", "128", "operations",
       "maximum number of operations in one transaction", kCommon},
      {"max-concurrent-streams", &Flags::max_concurrent_streams, Kind::kNumber, Group::kLimits, "NUMBER", "4096",
       "calls", "maximum number of concurrent calls on one client connection"},
      {"reactors", &Flags::reactors, Kind::kNumber, Group::kLimits, "NUMBER", "", "threads",
       "number of worker threads for client connections and busy spaces, 0 to 64; defaults to the core count minus "
       "one, at most 6"},
      {"home-connections", &Flags::main_thread_connections, Kind::kNumber, Group::kLimits, "NUMBER", "1", "connections",
       "number of connections that the main thread serves itself while the worker threads (--reactors) have few; these "
       "have lower latency; 0 leaves all sockets to the workers"},
      {"snapshot-rate", &Flags::snapshot_rate, Kind::kSize, Group::kLimits, "SIZE", "0", "bytes a second",
       "bandwidth limit for snapshots sent to other members, like 50MiB; 0 = no limit"},
  };
  return flags;
}

const std::vector<FlagSpec>& LogFlags() {
  static const std::vector<FlagSpec> flags{
      {"log-level", &Flags::log_level, Kind::kText, Group::kLog, "LEVEL", "info", "",
       "minimum level to log: debug, info, warn or error", kCommon},
      {"log-outputs", &Flags::log_outputs, Kind::kList, Group::kLog, "WHERE,...", "stderr", "",
       "log destinations: stderr, stdout, systemd/journal, or files, which are reopened on SIGHUP", kCommon},
      {"logger", &Flags::logger, Kind::kText, Group::kLog, "FORM", "text", "",
       "log format: text, or zap for JSON lines as in etcd"},
      {"warning-unary-request-duration", &Flags::warning_unary_request_duration, Kind::kTime, Group::kLog, "TIME",
       "300ms", "", "log each request that takes longer than this, apart from intended waits"},
      {"warning-apply-duration", &Flags::warning_apply_duration, Kind::kTime, Group::kLog, "TIME", "100ms", "",
       "log each request that takes longer than this to apply or to read"},
  };
  return flags;
}

struct EtcdFlag {
  std::string_view name;
  std::string_view equivalent;  // Empty if Quorate has no equivalent.
};
constexpr EtcdFlag kEtcdFlags[] = {
    {"listen-client-urls", "listen-etcd"},
    {"listen-client-http-urls", "listen-etcd"},
    {"advertise-client-urls", "advertise-etcd"},
    {"listen-peer-urls", "listen-peer"},
    {"initial-advertise-peer-urls", "advertise-peer"},
    {"listen-metrics-urls", "listen-admin"},
    {"initial-cluster-token", "cluster-token"},
    {"config-file", "config"},
    {"ca-file", "trusted-ca-file"},
    {"peer-ca-file", "peer-trusted-ca-file"},
    {"peer-cert-allowed-san", "peer-cert-allowed-hostname"},
    {"debug", "log-level"},
    {"log-package-levels", "log-level"},
    {"log-format", "logger"},
    {"experimental-watch-progress-notify-interval", "watch-progress-notify-interval"},
    {"snapshot-count", ""},
    {"max-snapshots", ""},
    {"max-wals", ""},
    {"enable-v2", ""},
    {"enable-pprof", ""},
    {"enable-log-rotation", ""},
    {"force-new-cluster", ""},
    {"initial-election-tick-advance", ""},
    {"metrics", ""},
    {"pre-vote", ""},
    {"proxy", ""},
    {"unsafe-no-fsync", ""},
};

const EtcdFlag* FindEtcdFlag(std::string_view name) {
  const auto* const found = std::find_if(std::begin(kEtcdFlags), std::end(kEtcdFlags),
                                         [&](const EtcdFlag& flag) { return flag.name == name; });
  if (found != std::end(kEtcdFlags)) return found;
  static constexpr EtcdFlag kOther{"", ""};
  for (const std::string_view family : {"backend-", "discovery", "experimental-", "feature-gates", "grpc-keepalive-",
                                        "log-rotation-", "socket-reuse-", "v2-", "proxy-"}) {
    if (name.starts_with(family)) return &kOther;
  }
  return nullptr;
}

}  // namespace

std::string_view FlagGroupTitle(FlagGroup group) {
  constexpr std::array<std::string_view, 8> kTitles{"This member", "Cluster", "Clients", "TLS",
                                                    "Storage",     "Limits",  "Log",     ""};
  return kTitles[static_cast<std::size_t>(group)];
}

const std::vector<FlagSpec>& ServeFlagSpecs() {
  static const std::vector<FlagSpec> specs = [] {
    std::vector<FlagSpec> all;
    for (const auto* part :
         {&MemberFlags(), &ClientFlags(), &TlsFlags(), &StorageFlags(), &LimitFlags(), &LogFlags()}) {
      all.insert(all.end(), part->begin(), part->end());
    }
    return all;
  }();
  return specs;
}

std::string SuggestFlag(std::string_view name, std::string_view dashes) {
  const auto with_dashes = [dashes](std::string_view flag) { return std::string(dashes).append(flag); };
  while (name.starts_with('-')) name.remove_prefix(1);
  name = name.substr(0, name.find('='));
  if (const EtcdFlag* const flag = FindEtcdFlag(name); flag != nullptr) {
    return with_dashes(name) + " is an etcd flag" +
           (flag->equivalent.empty() ? " that has no equivalent here"
                                     : ": the equivalent here is " + with_dashes(flag->equivalent)) +
           ". `quorate etcd` accepts all etcd flags unchanged";
  }
  std::vector<std::string_view> known{"config"};
  for (const FlagSpec& spec : ServeFlagSpecs()) known.push_back(spec.name);
  const std::string_view nearest = ClosestMatch(name, known);
  return nearest.empty() ? "" : "did you mean " + with_dashes(nearest) + "?";
}

}  // namespace quorate::server
