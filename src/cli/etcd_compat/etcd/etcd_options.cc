#include "cli/etcd_compat/etcd/etcd_options.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "base/quantities.h"
#include "cli/etcd_compat/etcd/etcd_urls.h"

namespace quorate::cli {
namespace {

using enum EtcdValueType;
using enum EtcdEffect;

constexpr std::string_view kAllVersions = "3.4 3.5 3.6";
constexpr std::string_view kUntil35 = "3.4 3.5";
constexpr std::string_view kSince35 = "3.5 3.6";

constexpr std::string_view kNoBbolt = "the keyspace is not in a bbolt file";
constexpr std::string_view kNoTracing = "there is no distributed tracing";
constexpr std::string_view kNoProxy = "there is no v2 proxy";
constexpr std::string_view kAlwaysChecksummed = "whatever is read from the disk is held to its checksum, always";
constexpr std::string_view kPartOfDiscovery = "belongs to discovery, which is refused";
constexpr std::string_view kSinglePeerCert = "links to other members show the certificate of --peer-cert-file";
constexpr std::string_view kNoPeerSanCheck =
    "a member's certificate is held to its CA, not to the address that it comes from";
constexpr std::string_view kLeasesCheckpointed = "a lease always goes on where it was after a change of leader";
constexpr std::string_view kIncrementalCompaction = "compaction is done in small steps that give way to requests";
constexpr std::string_view kLatencyInMetrics = "how long requests take is in /metrics, not in the log";
constexpr std::string_view kDeadLinksDetected = "members find out by themselves that a link is dead";
constexpr std::string_view kDiscoveryAdvice = "write the members into --initial-cluster, the same list on each of them";
constexpr std::string_view kLogKeptByBytes = "how much of the log is kept goes by bytes: QUORATE_LOG_KEEP";

std::vector<EtcdOption> MemberOptions() {
  return {
      {"name", kAllVersions, kText, "default", kTranslated, "", "this member's name, and its key in --initial-cluster"},
      {"data-dir", kAllVersions, kText, "", kTranslated, "",
       "where everything durable lives, by default NAME.etcd; a directory that an etcd wrote is refused untouched"},
      {"wal-dir", kAllVersions, kText, "", kIgnored, "", "the log is in --data-dir with the rest"},
      {"snapshot-count", kAllVersions, kCount, "100000", kIgnored, "", kLogKeptByBytes},
      {"heartbeat-interval", kAllVersions, kCount, "100", kServeFlag, "heartbeat-interval", "at least 10"},
      {"election-timeout", kAllVersions, kCount, "1000", kServeFlag, "election-timeout", ""},
      {"initial-election-tick-advance", kAllVersions, kSwitch, "true", kIgnored, "",
       "the first election needs no such help"},
      {"listen-peer-urls", kAllVersions, kUrls, "http://localhost:2380", kTranslated, "",
       "where the other members connect; of several the one that --initial-advertise-peer-urls names, else the first"},
      {"listen-client-urls", kAllVersions, kUrls, "http://localhost:2379", kTranslated, "",
       "where clients connect: gRPC, the JSON gateway, /health, /version, /metrics"},
      {"listen-client-http-urls", "3.4 3.5 3.6", kUrls, "", kTranslated, "",
       "more of the same: every client port speaks both gRPC and HTTP"},
      {"listen-metrics-urls", kAllVersions, kUrls, "", kTranslated, "",
       "ports with /metrics, /health, /livez and /readyz alone"},
      {"max-snapshots", kAllVersions, kCount, "5", kIgnored, "", "there is one snapshot, and nothing to clean up"},
      {"max-wals", kAllVersions, kCount, "5", kIgnored, "", kLogKeptByBytes},
      {"quota-backend-bytes", kAllVersions, kInteger, "0", kServeFlag, "quota-backend-bytes", ""},
      {"backend-bbolt-freelist-type", kSince35, kText, "map", kIgnored, "", kNoBbolt},
      {"backend-batch-interval", kAllVersions, kTime, "0s", kIgnored, "", kNoBbolt},
      {"backend-batch-limit", kAllVersions, kInteger, "0", kIgnored, "", kNoBbolt},
      {"max-txn-ops", kAllVersions, kCount, "128", kServeFlag, "max-txn-ops", "at most 65536"},
      {"max-request-bytes", kAllVersions, kCount, "1572864", kServeFlag, "max-request-bytes", "from 1 KiB to 16 MiB"},
      {"max-concurrent-streams", kAllVersions, kCount, "4096", kServeFlag, "max-concurrent-streams",
       "by default 4096, where etcd has no limit"},
      {"enable-grpc-gateway", kAllVersions, kSwitch, "true", kServeFlag, "enable-grpc-gateway",
       "true by default, also with --config-file"},
      {"grpc-keepalive-min-time", kAllVersions, kTime, "5s", kIgnored, "", "etcd's default holds"},
      {"grpc-keepalive-interval", kAllVersions, kTime, "2h", kIgnored, "", "idle connections cost next to nothing"},
      {"grpc-keepalive-timeout", kAllVersions, kTime, "20s", kIgnored, "", "idle connections cost next to nothing"},
      {"socket-reuse-port", kSince35, kSwitch, "false", kIgnored, "", "a port is opened by one server"},
      {"socket-reuse-address", kSince35, kSwitch, "false", kIgnored, "", "it is always set"},
      {"raft-read-timeout", kSince35, kTime, "5s", kIgnored, "", kDeadLinksDetected},
      {"raft-write-timeout", kSince35, kTime, "5s", kIgnored, "", kDeadLinksDetected},
  };
}

std::vector<EtcdOption> ClusterOptions() {
  return {
      {"initial-advertise-peer-urls", kAllVersions, kUrls, "http://localhost:2380", kTranslated, "",
       "where the other members reach this one; of several the first"},
      {"initial-cluster", kAllVersions, kText, "", kTranslated, "",
       "NAME=URL,NAME=URL of all members; by default this one alone. Ignored once there is data"},
      {"initial-cluster-state", kAllVersions, kChoice, "new", kTranslated, "",
       "existing: this member joins, after member add", "new existing"},
      {"initial-cluster-token", kAllVersions, kText, "etcd-cluster", kTranslated, "",
       "keeps clusters with the same addresses apart; ids follow from it as in etcd"},
      {"advertise-client-urls", kAllVersions, kUrls, "http://localhost:2379", kTranslated, "",
       "what the list of members says"},
      {"discovery", kAllVersions, kText, "", kRefused, "", kDiscoveryAdvice},
      {"discovery-srv", kAllVersions, kText, "", kRefused, "", kDiscoveryAdvice},
      {"discovery-srv-name", kAllVersions, kText, "", kRefused, "", kDiscoveryAdvice},
      {"discovery-token", "3.6", kText, "", kRefused, "", kDiscoveryAdvice},
      {"discovery-endpoints", "3.6", kText, "", kRefused, "", kDiscoveryAdvice},
      {"discovery-fallback", kAllVersions, kChoice, "proxy", kIgnored, "", kPartOfDiscovery, "proxy exit"},
      {"discovery-proxy", kAllVersions, kText, "", kIgnored, "", kPartOfDiscovery},
      {"discovery-dial-timeout", "3.6", kTime, "2s", kIgnored, "", kPartOfDiscovery},
      {"discovery-request-timeout", "3.6", kTime, "5s", kIgnored, "", kPartOfDiscovery},
      {"discovery-keepalive-time", "3.6", kTime, "2s", kIgnored, "", kPartOfDiscovery},
      {"discovery-keepalive-timeout", "3.6", kTime, "6s", kIgnored, "", kPartOfDiscovery},
      {"discovery-insecure-transport", "3.6", kSwitch, "true", kIgnored, "", kPartOfDiscovery},
      {"discovery-insecure-skip-tls-verify", "3.6", kSwitch, "false", kIgnored, "", kPartOfDiscovery},
      {"discovery-cert", "3.6", kText, "", kIgnored, "", kPartOfDiscovery},
      {"discovery-key", "3.6", kText, "", kIgnored, "", kPartOfDiscovery},
      {"discovery-cacert", "3.6", kText, "", kIgnored, "", kPartOfDiscovery},
      {"discovery-user", "3.6", kText, "", kIgnored, "", kPartOfDiscovery},
      {"discovery-password", "3.6", kText, "", kIgnored, "", kPartOfDiscovery},
      {"strict-reconfig-check", kAllVersions, kSwitch, "true", kIgnored, "",
       "changes that would cost the quorum are refused"},
      {"pre-vote", kAllVersions, kSwitch, "true", kIgnored, "", "it is always on"},
      {"max-learners", "3.6", kInteger, "1", kIgnored, "", "a cluster has one learner at a time"},
      {"auto-compaction-mode", kAllVersions, kText, "periodic", kServeFlag, "auto-compaction-mode", ""},
      {"auto-compaction-retention", kAllVersions, kText, "0", kServeFlag, "auto-compaction-retention", ""},
      {"next-cluster-version-compatible", "3.4", kSwitch, "false", kIgnored, "", "upgrades need no such step"},
      {"force-new-cluster", kAllVersions, kSwitch, "false", kRefused, "",
       "start without it, save what the member has (`etcdctl snapshot save` needs no majority), and restore that as a "
       "cluster of one: `quorate snapshot restore --help`"},
  };
}

std::vector<EtcdOption> SecurityOptions() {
  return {
      {"cert-file", kAllVersions, kText, "", kServeFlag, "cert-file", ""},
      {"key-file", kAllVersions, kText, "", kServeFlag, "key-file", ""},
      {"client-cert-auth", kAllVersions, kSwitch, "false", kServeFlag, "client-cert-auth", ""},
      {"trusted-ca-file", kAllVersions, kText, "", kServeFlag, "trusted-ca-file", ""},
      {"auto-tls", kAllVersions, kSwitch, "false", kServeFlag, "auto-tls", ""},
      {"client-crl-file", kAllVersions, kText, "", kServeFlag, "client-crl-file", ""},
      {"client-cert-allowed-hostname", kAllVersions, kText, "", kServeFlag, "client-cert-allowed-hostname", ""},
      {"client-cert-file", kSince35, kText, "", kIgnored, "", "the server is no client of itself"},
      {"client-key-file", kSince35, kText, "", kIgnored, "", "the server is no client of itself"},
      {"peer-cert-file", kAllVersions, kText, "", kServeFlag, "peer-cert-file", ""},
      {"peer-key-file", kAllVersions, kText, "", kServeFlag, "peer-key-file", ""},
      {"peer-client-cert-auth", kAllVersions, kSwitch, "false", kServeFlag, "peer-client-cert-auth", ""},
      {"peer-trusted-ca-file", kAllVersions, kText, "", kServeFlag, "peer-trusted-ca-file", ""},
      {"peer-auto-tls", kAllVersions, kSwitch, "false", kServeFlag, "peer-auto-tls", ""},
      {"peer-crl-file", kAllVersions, kText, "", kServeFlag, "peer-crl-file", ""},
      {"peer-cert-allowed-cn", kAllVersions, kText, "", kServeFlag, "peer-cert-allowed-cn", ""},
      {"peer-cert-allowed-hostname", kAllVersions, kText, "", kServeFlag, "peer-cert-allowed-hostname", ""},
      {"peer-client-cert-file", kSince35, kText, "", kIgnored, "", kSinglePeerCert},
      {"peer-client-key-file", kSince35, kText, "", kIgnored, "", kSinglePeerCert},
      {"peer-skip-client-san-verification", "3.6", kSwitch, "false", kIgnored, "", kNoPeerSanCheck},
      {"experimental-peer-skip-client-san-verification", kAllVersions, kSwitch, "false", kIgnored, "", kNoPeerSanCheck},
      {"self-signed-cert-validity", kSince35, kCount, "1", kIgnored, "", "such a certificate is made at every start"},
      {"cipher-suites", kAllVersions, kText, "", kServeFlag, "cipher-suites", ""},
      {"tls-min-version", kAllVersions, kText, "TLS1.2", kServeFlag, "tls-min-version", ""},
      {"tls-max-version", kAllVersions, kText, "", kIgnored, "", "TLS 1.3 is always offered besides"},
      {"cors", kAllVersions, kText, "*", kServeFlag, "cors", ""},
      {"host-whitelist", kAllVersions, kText, "*", kServeFlag, "host-whitelist", ""},
      {"auth-token", kAllVersions, kText, "simple", kServeFlag, "auth-token", ""},
      {"auth-token-ttl", kAllVersions, kCount, "300", kServeFlag, "auth-token-ttl", ""},
      {"bcrypt-cost", kAllVersions, kCount, "10", kServeFlag, "bcrypt-cost", ""},
  };
}

std::vector<EtcdOption> LoggingOptions() {
  return {
      {"logger", kAllVersions, kText, "zap", kServeFlag, "logger", ""},
      {"log-level", kAllVersions, kText, "info", kServeFlag, "log-level", ""},
      {"log-outputs", kAllVersions, kText, "default", kServeFlag, "log-outputs", ""},
      {"log-output", "3.4", kText, "default", kServeFlag, "log-outputs", "the older name of --log-outputs"},
      {"log-format", "3.6", kChoice, "json", kTranslated, "", "console: lines of text", "json console"},
      {"log-package-levels", "3.4", kText, "", kIgnored, "", "the log has one level: --log-level"},
      {"debug", "3.4", kSwitch, "false", kTranslated, "", "the same as --log-level=debug"},
      {"enable-log-rotation", kSince35, kSwitch, "false", kIgnored, "",
       "logrotate does that; SIGHUP opens the file anew"},
      {"log-rotation-config-json", kSince35, kText,
       R"({"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false})", kIgnored, "",
       "logrotate does that; SIGHUP opens the file anew"},
      {"metrics", kAllVersions, kText, "basic", kIgnored, "", "/metrics always has everything"},
      {"enable-pprof", kAllVersions, kSwitch, "false", kIgnored, "", "there are no profiles of Go's: use perf"},
      {"enable-distributed-tracing", "3.6", kSwitch, "false", kIgnored, "", kNoTracing},
      {"distributed-tracing-address", "3.6", kText, "localhost:4317", kIgnored, "", kNoTracing},
      {"distributed-tracing-service-name", "3.6", kText, "etcd", kIgnored, "", kNoTracing},
      {"distributed-tracing-instance-id", "3.6", kText, "", kIgnored, "", kNoTracing},
      {"distributed-tracing-sampling-rate", "3.6", kInteger, "0", kIgnored, "", kNoTracing},
      {"experimental-enable-distributed-tracing", kSince35, kSwitch, "false", kIgnored, "", kNoTracing},
      {"experimental-distributed-tracing-address", kSince35, kText, "localhost:4317", kIgnored, "", kNoTracing},
      {"experimental-distributed-tracing-service-name", kSince35, kText, "etcd", kIgnored, "", kNoTracing},
      {"experimental-distributed-tracing-instance-id", kSince35, kText, "", kIgnored, "", kNoTracing},
      {"experimental-distributed-tracing-sampling-rate", kSince35, kInteger, "0", kIgnored, "", kNoTracing},
      {"warning-apply-duration", "3.6", kTime, "100ms", kIgnored, "", kLatencyInMetrics},
      {"warning-unary-request-duration", "3.6", kTime, "300ms", kIgnored, "", kLatencyInMetrics},
      {"experimental-warning-apply-duration", kAllVersions, kTime, "100ms", kIgnored, "", kLatencyInMetrics},
      {"experimental-warning-unary-request-duration", "3.6", kTime, "300ms", kIgnored, "", kLatencyInMetrics},
  };
}

std::vector<EtcdOption> TuningOptions() {
  return {
      {"watch-progress-notify-interval", "3.6", kTime, "10m", kServeFlag, "watch-progress-notify-interval", ""},
      {"experimental-watch-progress-notify-interval", kAllVersions, kTime, "10m", kServeFlag,
       "watch-progress-notify-interval", ""},
      {"feature-gates", "3.6", kText, "", kIgnored, "", "none of etcd's features is a matter of choice here"},
      {"corrupt-check-time", "3.6", kTime, "0s", kIgnored, "", kAlwaysChecksummed},
      {"compact-hash-check-time", "3.6", kTime, "1m", kIgnored, "", kAlwaysChecksummed},
      {"experimental-initial-corrupt-check", kAllVersions, kSwitch, "false", kIgnored, "", kAlwaysChecksummed},
      {"experimental-corrupt-check-time", kAllVersions, kTime, "0s", kIgnored, "", kAlwaysChecksummed},
      {"experimental-compact-hash-check-enabled", kSince35, kSwitch, "false", kIgnored, "", kAlwaysChecksummed},
      {"experimental-compact-hash-check-time", kSince35, kTime, "1m", kIgnored, "", kAlwaysChecksummed},
      {"compaction-batch-limit", "3.6", kInteger, "0", kIgnored, "", kIncrementalCompaction},
      {"compaction-sleep-interval", "3.6", kTime, "0s", kIgnored, "", kIncrementalCompaction},
      {"experimental-compaction-batch-limit", kAllVersions, kInteger, "0", kIgnored, "", kIncrementalCompaction},
      {"experimental-compaction-sleep-interval", kSince35, kTime, "0s", kIgnored, "", kIncrementalCompaction},
      {"experimental-enable-lease-checkpoint", kAllVersions, kSwitch, "false", kIgnored, "", kLeasesCheckpointed},
      {"experimental-enable-lease-checkpoint-persist", kAllVersions, kSwitch, "false", kIgnored, "",
       kLeasesCheckpointed},
      {"snapshot-catchup-entries", "3.6", kCount, "5000", kIgnored, "", kLogKeptByBytes},
      {"experimental-snapshot-catchup-entries", kSince35, kCount, "5000", kIgnored, "", kLogKeptByBytes},
      {"bootstrap-defrag-threshold-megabytes", "3.6", kCount, "0", kIgnored, "", kNoBbolt},
      {"experimental-bootstrap-defrag-threshold-megabytes", kSince35, kCount, "0", kIgnored, "", kNoBbolt},
      {"experimental-stop-grpc-service-on-defrag", kSince35, kSwitch, "false", kIgnored, "", kNoBbolt},
      {"experimental-txn-mode-write-with-shared-buffer", kSince35, kSwitch, "true", kIgnored, "", kNoBbolt},
      {"experimental-backend-bbolt-freelist-type", "3.4", kText, "array", kIgnored, "", kNoBbolt},
      {"memory-mlock", "3.6", kSwitch, "false", kIgnored, "", "what may be in memory is bounded: QUORATE_MEMORY"},
      {"experimental-memory-mlock", kSince35, kSwitch, "false", kIgnored, "",
       "what may be in memory is bounded: QUORATE_MEMORY"},
      {"downgrade-check-time", "3.6", kTime, "5s", kIgnored, "", "members agree on their common level by themselves"},
      {"experimental-downgrade-check-time", kSince35, kTime, "5s", kIgnored, "",
       "members agree on their common level by themselves"},
      {"unsafe-no-fsync", kAllVersions, kSwitch, "false", kIgnored, "",
       "every write is on the disk before it is acknowledged"},
  };
}

std::vector<EtcdOption> StartupAndV2Options() {
  return {
      {"enable-v2", kUntil35, kSwitch, "false", kRefused, "",
       "there is no v2 API, as there is none in etcd 3.6: move its clients to v3 first. ETCD_ENABLE_V2 is ignored"},
      {"experimental-enable-v2v3", kUntil35, kText, "", kRefused, "",
       "there is no v2 API, as there is none in etcd 3.6: move its clients to v3 first"},
      {"v2-deprecation", kSince35, kText, "", kIgnored, "", "there is no v2 API"},
      {"proxy", kUntil35, kChoice, "off", kRefused, "",
       "there is no v2 proxy, as there is none in etcd 3.6: give clients the members' addresses", "off readonly on"},
      {"proxy-failure-wait", kUntil35, kCount, "5000", kIgnored, "", kNoProxy},
      {"proxy-refresh-interval", kUntil35, kCount, "30000", kIgnored, "", kNoProxy},
      {"proxy-dial-timeout", kUntil35, kCount, "1000", kIgnored, "", kNoProxy},
      {"proxy-write-timeout", kUntil35, kCount, "5000", kIgnored, "", kNoProxy},
      {"proxy-read-timeout", kUntil35, kCount, "0", kIgnored, "", kNoProxy},
      {"config-file", kAllVersions, kText, "", kTranslated, "",
       "etcd's YAML file; with it other flags and the environment are ignored, as in etcd"},
      {"version", kAllVersions, kSwitch, "false", kTranslated, "", "prints the version"},
  };
}

// Flags of etcd 0.4, which later etcd versions accept and ignore.
std::vector<EtcdOption> IgnoredOptions() {
  std::vector<EtcdOption> all;
  for (const std::string_view name :
       {"cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer",
        "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v",
        "vv", "test.coverprofile", "test.outputdir"}) {
    all.push_back({name, kAllVersions, kSwitch, "", kIgnored, "", "etcd ignores it too"});
  }
  return all;
}

Status NumberParseError(std::errc error) {
  return Status::InvalidArgument(error == std::errc::result_out_of_range ? "value out of range" : "parse error");
}

template <class Number>
Status CheckNumber(const std::string& text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? Status::Ok() : NumberParseError(error);
}

}  // namespace

const std::vector<EtcdOptionGroup>& EtcdOptionGroups() {
  static const std::vector<EtcdOptionGroup> groups{
      {"Member", MemberOptions()},      {"Cluster", ClusterOptions()},
      {"Security", SecurityOptions()},  {"Log and monitoring", LoggingOptions()},
      {"Tuning", TuningOptions()},      {"Start, proxy and v2", StartupAndV2Options()},
      {"Of etcd 0.4", IgnoredOptions()}};
  return groups;
}

const std::vector<EtcdOption>& EtcdOptions() {
  static const std::vector<EtcdOption> all = [] {
    std::vector<EtcdOption> joined;
    for (const EtcdOptionGroup& group : EtcdOptionGroups()) {
      joined.insert(joined.end(), group.options.begin(), group.options.end());
    }
    return joined;
  }();
  return all;
}

const EtcdOption* FindEtcdOption(std::string_view name) {
  const auto& all = EtcdOptions();
  const auto found =
      std::find_if(all.begin(), all.end(), [&](const EtcdOption& option) { return option.name == name; });
  return found == all.end() ? nullptr : &*found;
}

Status CheckEtcdValue(const EtcdOption& option, const std::string& text) {
  switch (option.type) {
    case kText:
      return Status::Ok();
    case kSwitch:
      return ParseBoolValue(text).ok() ? Status::Ok() : Status::InvalidArgument("parse error");
    case kCount:
      return CheckNumber<std::uint64_t>(text);
    case kInteger:
      return CheckNumber<std::int64_t>(text);
    case kTime:
      return ParseDuration(text).ok() ? Status::Ok() : Status::InvalidArgument("parse error");
    case kUrls:
      return ParseEtcdUrls(text).status();
    case kChoice: {
      const bool known = (" " + std::string(option.choices) + " ").find(" " + text + " ") != std::string::npos;
      return known && !text.empty() ? Status::Ok() : Status::InvalidArgument("invalid value");
    }
  }
  return Status::Ok();
}

}  // namespace quorate::cli
