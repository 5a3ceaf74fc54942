// Defines the flags of `quorate serve`, and the suggestions for unknown flags.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/closest_match.h"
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
       "where everything durable lives; made when absent", kCommon},
      {"listen-admin", &Flags::listen_admin, Kind::kText, Group::kMember, "HOST:PORT", "127.0.0.1:7070", "",
       "for /metrics, /health and the status page; closed by none, or when only --listen-etcd is given", kCommon},
      {"listen-zookeeper", &Flags::listen_zookeeper, Kind::kList, Group::kMember, "HOST:PORT,...", "", "",
       "for ZooKeeper's clients, who expect port 2181"},
      {"zookeeper", &Flags::zookeeper, Kind::kList, Group::kMember, "KEY=VALUE,...", "", "",
       "settings of that port, by their names in zoo.cfg; may be repeated"},
      {"zoo-cfg", &Flags::zoo_cfg, Kind::kText, Group::kMember, "FILE", "", "",
       "ZooKeeper's file, for members, data directory and ports; no etcd or admin port opens unless it is named"},
      {"listen-consul", &Flags::listen_consul, Kind::kList, Group::kMember, "HOST:PORT,...", "", "",
       "for Consul's clients, who expect port 8500; with TLS as --listen-etcd, unless http:// stands in front"},
      {"consul", &Flags::consul, Kind::kList, Group::kMember, "KEY=VALUE,...", "", "",
       "settings of that port, by their names in Consul's configuration; may be repeated"},
      {"listen-dns", &Flags::listen_dns, Kind::kList, Group::kMember, "HOST:PORT,...", "", "",
       "for DNS questions about its services and nodes; Consul has port 8600"},
      {"dns", &Flags::dns, Kind::kList, Group::kMember, "KEY=VALUE,...", "", "",
       "settings of that port; may be repeated"},
      {"check-networks", &Flags::check_networks, Kind::kList, Group::kMember, "CIDR,...", "", "",
       "what HTTP, TCP and gRPC health checks may call; without it this member calls nobody"},
      {"protocol", &Flags::protocol, Kind::kText, Group::kCluster, "NAME", "raft", "",
       "raft, paxos or zab; the same on all members, for good", kCommon},
      {"initial-cluster", &Flags::initial_cluster, Kind::kList, Group::kCluster, "NAME=HOST:PORT,...", "", "",
       "all first members with their peer addresses; later only where else to look for them", kCommon},
      {"join", &Flags::join, Kind::kSwitch, Group::kCluster, "", "false", "",
       "join a running cluster, after `quorate member add`; --initial-cluster names its members", kCommon},
      {"initial-cluster-state", &Flags::initial_cluster_state, Kind::kText, Group::kCluster, "STATE", "", "",
       "new, or existing, which is the same as --join"},
      {"listen-peer", &Flags::listen_peer, Kind::kText, Group::kCluster, "HOST:PORT", "", "",
       "for the other members; without it this member's address in --initial-cluster", kCommon},
      {"advertise-peer", &Flags::advertise_peer, Kind::kText, Group::kCluster, "HOST:PORT", "", "",
       "where the others reach this member; with another address than before, it moves there"},
      {"cluster-token", &Flags::cluster_token, Kind::kText, Group::kCluster, "TEXT", "quorate", "",
       "keeps clusters with the same addresses apart"},
      {"heartbeat-interval", &Flags::heartbeat_interval, Kind::kTime, Group::kCluster, "TIME", "50ms", "ms",
       "how often a leader says that it is there, at least 10ms; about the round trip between members"},
      {"election-timeout", &Flags::election_timeout, Kind::kTime, Group::kCluster, "TIME", "300ms", "ms",
       "how long without a leader until a member stands for election, at most 50s; at least 5 times "
       "--heartbeat-interval, and the same on all members"},
      {"feature-level-max", &Flags::feature_level_max, Kind::kNumber, Group::kCluster, "NUMBER", "", "",
       "the highest feature level that the cluster rises to, so that members can go back to an older build; without it "
       "the highest that every member knows"},
  };
  return flags;
}

const std::vector<FlagSpec>& ClientFlags() {
  static const std::vector<FlagSpec> flags{
      {"listen-etcd", &Flags::listen_etcd, Kind::kList, Group::kClients, "HOST:PORT,...", "127.0.0.1:2379", "",
       "for etcd's clients; unix://PATH is a socket file; ADDRESS=SPACE leads to that space; none closes it", kCommon},
      {"advertise-etcd", &Flags::advertise_etcd, Kind::kList, Group::kClients, "HOST:PORT,...", "", "",
       "where clients reach this member; without it --listen-etcd", kCommon},
      {"space-domain", &Flags::space_domain, Kind::kList, Group::kClients, "DOMAIN,...", "", "",
       "a client that names SPACE.DOMAIN in TLS reaches that space"},
      {"enable-grpc-gateway", &Flags::enable_grpc_gateway, Kind::kSwitch, Group::kClients, "", "true", "",
       "serve etcd's API as JSON below /v3/, on the etcd and admin ports"},
      {"cors", &Flags::cors, Kind::kList, Group::kClients, "ORIGIN,...", "*", "",
       "let only web pages of these origins read the responses of the etcd and admin ports"},
      {"host-whitelist", &Flags::host_whitelist, Kind::kList, Group::kClients, "HOST,...", "*", "",
       "refuse HTTP requests without TLS on the etcd and admin ports unless their Host header names one of these"},
      {"databases", &Flags::databases, Kind::kText, Group::kClients, "FILE", "", "",
       "names databases that take part in transactions: this member ends what programs leave behind there"},
      {"auth-token", &Flags::auth_token, Kind::kList, Group::kClients, "TYPE,...", "simple", "",
       "simple, or jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m (HS256 and its like: priv-key alone)"},
      {"auth-token-ttl", &Flags::auth_token_ttl, Kind::kTime, Group::kClients, "TIME", "300", "s",
       "how long a simple token lives after its last use"},
      {"bcrypt-cost", &Flags::bcrypt_cost, Kind::kNumber, Group::kClients, "NUMBER", "10", "",
       "cost of hashing a password, 4 to 31; each step doubles it"},
      {"watch-progress-notify-interval", &Flags::watch_progress_interval, Kind::kTime, Group::kClients, "TIME", "10m",
       "", "how often an idle watch that asked for it is told how far it has come"},
  };
  return flags;
}

const std::vector<FlagSpec>& TlsFlags() {
  static const std::vector<FlagSpec> flags{
      {"cert-file", &Flags::cert_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificate (and chain) of the clients' port: it speaks TLS then", kCommon},
      {"key-file", &Flags::key_file, Kind::kText, Group::kTls, "FILE", "", "", "the key of --cert-file", kCommon},
      {"trusted-ca-file", &Flags::trusted_ca_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificates of the CAs whose clients are let in; a client must show a certificate then", kCommon},
      {"client-cert-auth", &Flags::client_cert_auth, Kind::kSwitch, Group::kTls, "", "false", "",
       "clients must show a certificate; its common name is the user"},
      {"insecure-admin-gateway", &Flags::insecure_admin_gateway, Kind::kSwitch, Group::kTls, "", "false", "",
       "serve data and accept changes on the admin port, without TLS, although clients must show a certificate"},
      {"auto-tls", &Flags::auto_tls, Kind::kSwitch, Group::kTls, "", "false", "",
       "the clients' port speaks TLS with a certificate that nobody can check: clients must not try to"},
      {"client-crl-file", &Flags::client_crl_file, Kind::kText, Group::kTls, "FILE", "", "",
       "a CA's list of revoked certificates: those clients are refused"},
      {"client-cert-allowed-hostname", &Flags::client_cert_allowed_hostname, Kind::kText, Group::kTls, "HOST", "", "",
       "the host that every client's certificate must name"},
      {"peer-cert-file", &Flags::peer_cert_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificate of this member among the members: they speak TLS then; all of them or none", kCommon},
      {"peer-key-file", &Flags::peer_key_file, Kind::kText, Group::kTls, "FILE", "", "", "the key of --peer-cert-file",
       kCommon},
      {"peer-trusted-ca-file", &Flags::peer_trusted_ca_file, Kind::kText, Group::kTls, "FILE", "", "",
       "PEM certificates of the CAs that members are known by", kCommon},
      {"peer-client-cert-auth", &Flags::peer_client_cert_auth, Kind::kSwitch, Group::kTls, "", "false", "",
       "members that connect must show a certificate"},
      {"peer-auto-tls", &Flags::peer_auto_tls, Kind::kSwitch, Group::kTls, "", "false", "",
       "members speak TLS with certificates that nobody can check; all of them or none"},
      {"peer-crl-file", &Flags::peer_crl_file, Kind::kText, Group::kTls, "FILE", "", "",
       "a CA's list of revoked certificates: those members are refused"},
      {"peer-cert-allowed-cn", &Flags::peer_cert_allowed_cn, Kind::kText, Group::kTls, "NAME", "", "",
       "the common name that every member's certificate must have"},
      {"peer-cert-allowed-hostname", &Flags::peer_cert_allowed_hostname, Kind::kText, Group::kTls, "HOST", "", "",
       "or the host that every member's certificate must name"},
      {"tls-min-version", &Flags::tls_min_version, Kind::kText, Group::kTls, "VERSION", "TLS1.2", "",
       "the oldest TLS that is spoken on both ports, TLS1.2 or TLS1.3"},
      {"cipher-suites", &Flags::cipher_suites, Kind::kList, Group::kTls, "NAME,...", "", "",
       "ciphers of TLS 1.2 on both ports, like TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
  };
  return flags;
}

const std::vector<FlagSpec>& StorageFlags() {
  static const std::vector<FlagSpec> flags{
      {"memory", &Flags::memory, Kind::kSize, Group::kStorage, "SIZE", "512MiB", "bytes",
       "what the keyspace may take in memory, at least 64MiB; values beyond it stay on the disk", kCommon},
      {"quota-backend-bytes", &Flags::quota_backend_bytes, Kind::kSize, Group::kStorage, "SIZE", "2GiB", "bytes",
       "size of the keyspace at which writes are refused; negative = no limit", kCommon},
      {"auto-compaction-retention", &Flags::auto_compaction_retention, Kind::kTime, Group::kStorage, "TIME", "0", "h",
       "how long old revisions are kept, like 30m; 0 = until somebody compacts", kCommon},
      {"auto-compaction-mode", &Flags::auto_compaction_mode, Kind::kText, Group::kStorage, "MODE", "periodic", "",
       "periodic, or revision: --auto-compaction-retention is how many revisions are kept"},
      {"log-keep", &Flags::log_keep, Kind::kSize, Group::kStorage, "SIZE", "256MiB", "bytes",
       "of the log, for a member that is behind; who is further behind gets a snapshot"},
      {"log-retention", &Flags::log_retention, Kind::kTime, Group::kStorage, "TIME", "0", "",
       "how long, like 24h, the log is kept for `quorate snapshot restore --to-time`"},
  };
  return flags;
}

const std::vector<FlagSpec>& LimitFlags() {
  static const std::vector<FlagSpec> flags{
      {"max-request-bytes", &Flags::max_request_bytes, Kind::kSize, Group::kLimits, "SIZE", "1572864", "bytes",
       "the largest request that is taken, 1KiB to 16MiB", kCommon},
      {"max-txn-ops", &Flags::max_txn_ops, Kind::kNumber, Group::kLimits, "NUMBER", "128", "operations",
       "the most operations that one transaction may have", kCommon},
      {"max-concurrent-streams", &Flags::max_concurrent_streams, Kind::kNumber, Group::kLimits, "NUMBER", "4096",
       "calls", "the most calls that a client may have open on one connection"},
      {"reactors", &Flags::reactors, Kind::kNumber, Group::kLimits, "NUMBER", "", "threads",
       "threads for clients' connections and busy spaces beside the home thread, 0 to 64; without it none on two "
       "cores, else one less than the cores, at most 6"},
      {"home-connections", &Flags::main_thread_connections, Kind::kNumber, Group::kLimits, "NUMBER", "1", "connections",
       "how many connections the home thread serves itself when there are --reactors: they are answered "
       "sooner"},
      {"snapshot-rate", &Flags::snapshot_rate, Kind::kSize, Group::kLimits, "SIZE", "0", "bytes a second",
       "what snapshots sent to other members may take, like 50MiB; 0 = no limit"},
  };
  return flags;
}

const std::vector<FlagSpec>& LogFlags() {
  static const std::vector<FlagSpec> flags{
      {"log-level", &Flags::log_level, Kind::kText, Group::kLog, "LEVEL", "info", "",
       "debug, info, warn or error: what matters less is not logged", kCommon},
      {"log-outputs", &Flags::log_outputs, Kind::kList, Group::kLog, "WHERE,...", "stderr", "",
       "stderr, stdout, systemd/journal, or files, which SIGHUP opens anew", kCommon},
      {"logger", &Flags::logger, Kind::kText, Group::kLog, "FORM", "text", "",
       "text, or zap: each line is JSON, as etcd writes it"},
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
    {"wal-dir", ""},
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
    {"strict-reconfig-check", ""},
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
    return with_dashes(name) + " is etcd's" +
           (flag->equivalent.empty() ? ", and nothing is like it here"
                                     : ": here it is " + with_dashes(flag->equivalent)) +
           ". `quorate etcd` takes all of etcd's as they are";
  }
  std::vector<std::string_view> known{"config"};
  for (const FlagSpec& spec : ServeFlagSpecs()) known.push_back(spec.name);
  const std::string_view nearest = ClosestMatch(name, known);
  return nearest.empty() ? "" : "did you mean " + with_dashes(nearest) + "?";
}

}  // namespace quorate::server
