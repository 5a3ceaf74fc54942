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

constexpr std::string_view kNoBbolt = "Quorate does not use bbolt";
constexpr std::string_view kNoTracing = "there is no distributed tracing";
constexpr std::string_view kNoProxy = "there is no v2 proxy";
constexpr std::string_view kAlwaysChecksummed = "checksums are always verified when data is read from disk";
constexpr std::string_view kPartOfDiscovery = "discovery is not supported";
constexpr std::string_view kNoPeerSanCheck =
    "a peer's certificate is verified against the CA, but not against the peer's source address";
constexpr std::string_view kLeasesCheckpointed = "leases always keep their remaining TTL after a leader change";
constexpr std::string_view kIncrementalCompaction = "compaction runs in small steps that yield to requests";
constexpr std::string_view kDeadLinksDetected = "members detect dead connections automatically";
constexpr std::string_view kDiscoveryAdvice =
    "list the members in --initial-cluster, with the same list on every member";
constexpr std::string_view kLogKeptByBytes = "log retention is set in bytes, with QUORATE_LOG_KEEP";

std::vector<EtcdOption> MemberOptions() {
  return {
      {"name", kAllVersions, kText, "default", kTranslated, "", "this member's name, and its key in --initial-cluster"},
      {"data-dir", kAllVersions, kText, "", kTranslated, "",
       "data directory (default: NAME.etcd); a directory written by etcd is switched in place"},
      {"wal-dir", kAllVersions, kText, "", kServeFlag, "wal-dir",
       "the log is in a subfolder, and a data directory that has been used keeps its log where it is"},
      {"snapshot-count", kAllVersions, kCount, "100000", kIgnored, "", kLogKeptByBytes},
      {"heartbeat-interval", kAllVersions, kCount, "100", kServeFlag, "heartbeat-interval", "at least 10"},
      {"election-timeout", kAllVersions, kCount, "1000", kServeFlag, "election-timeout", ""},
      {"initial-election-tick-advance", kAllVersions, kSwitch, "true", kIgnored, "",
       "the first election does not need it"},
      {"listen-peer-urls", kAllVersions, kUrls, "http://localhost:2380", kTranslated, "",
       "URLs to listen on for peers; if any is https, the http ones stay closed"},
      {"listen-client-urls", kAllVersions, kUrls, "http://localhost:2379", kTranslated, "",
       "URLs to listen on for clients: gRPC, the JSON gateway, /health, /version, /metrics"},
      {"listen-client-http-urls", "3.4 3.5 3.6", kUrls, "", kTranslated, "",
       "additional client URLs; every client port serves both gRPC and HTTP"},
      {"listen-metrics-urls", kAllVersions, kUrls, "", kTranslated, "",
       "URLs that serve only /metrics, /health, /livez and /readyz"},
      {"max-snapshots", kAllVersions, kCount, "5", kIgnored, "", "only one snapshot is kept"},
      {"max-wals", kAllVersions, kCount, "5", kIgnored, "", kLogKeptByBytes},
      {"quota-backend-bytes", kAllVersions, kInteger, "0", kServeFlag, "quota-backend-bytes", ""},
      {"backend-bbolt-freelist-type", kSince35, kText, "map", kIgnored, "", kNoBbolt},
      {"backend-batch-interval", kAllVersions, kTime, "0s", kIgnored, "", kNoBbolt},
      {"backend-batch-limit", kAllVersions, kInteger, "0", kIgnored, "", kNoBbolt},
      {"max-txn-ops", kAllVersions, kCount, "128", kServeFlag, "max-txn-ops", "at most 65536"},
      {"max-request-bytes", kAllVersions, kCount, "1572864", kServeFlag, "max-request-bytes", "from 1 KiB to 16 MiB"},
      {"max-concurrent-streams", kAllVersions, kCount, "4096", kServeFlag, "max-concurrent-streams",
       "the default is 4096, while etcd has no limit"},
      {"enable-grpc-gateway", kAllVersions, kSwitch, "true", kServeFlag, "enable-grpc-gateway",
       "true by default, even with --config-file"},
      {"grpc-keepalive-min-time", kAllVersions, kTime, "5s", kServeFlag, "grpc-keepalive-min-time", ""},
      {"grpc-keepalive-interval", kAllVersions, kTime, "2h", kIgnored, "", "idle connections use almost no resources"},
      {"grpc-keepalive-timeout", kAllVersions, kTime, "20s", kIgnored, "", "idle connections use almost no resources"},
      {"socket-reuse-port", kSince35, kSwitch, "false", kIgnored, "", "ports cannot be shared between servers"},
      {"socket-reuse-address", kSince35, kSwitch, "false", kIgnored, "", "it is always set"},
      {"raft-read-timeout", kSince35, kTime, "5s", kIgnored, "", kDeadLinksDetected},
      {"raft-write-timeout", kSince35, kTime, "5s", kIgnored, "", kDeadLinksDetected},
  };
}

std::vector<EtcdOption> ClusterOptions() {
  return {
      {"initial-advertise-peer-urls", kAllVersions, kUrls, "http://localhost:2380", kTranslated, "",
       "peer URL to advertise to the other members; if there are several, the first"},
      {"initial-cluster", kAllVersions, kText, "", kTranslated, "",
       "all members, as NAME=URL,NAME=URL (default: only this member); ignored once the member has data"},
      {"initial-cluster-state", kAllVersions, kChoice, "new", kTranslated, "",
       "new to create a cluster, or existing to join one after member add", "new existing"},
      {"initial-cluster-token", kAllVersions, kText, "etcd-cluster", kTranslated, "",
       "distinguishes clusters that have the same addresses; IDs are derived from it as in etcd"},
      {"advertise-client-urls", kAllVersions, kUrls, "http://localhost:2379", kTranslated, "",
       "client URLs to publish in the member list"},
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
      {"strict-reconfig-check", kAllVersions, kSwitch, "true", kServeFlag, "strict-reconfig-check",
       "false lets a member be added while others are unreachable, but the other checks stay"},
      {"pre-vote", kAllVersions, kSwitch, "true", kIgnored, "", "it is always on"},
      {"max-learners", "3.6", kInteger, "1", kServeFlag, "max-learners",
       "concurrent requests may exceed a limit above 1"},
      {"experimental-max-learners", "3.5", kInteger, "1", kServeFlag, "max-learners",
       "the older name of --max-learners"},
      {"auto-compaction-mode", kAllVersions, kText, "periodic", kServeFlag, "auto-compaction-mode", ""},
      {"auto-compaction-retention", kAllVersions, kText, "0", kServeFlag, "auto-compaction-retention", ""},
      {"next-cluster-version-compatible", "3.4", kSwitch, "false", kIgnored, "", "upgrades do not need it"},
      {"force-new-cluster", kAllVersions, kSwitch, "false", kTranslated, "",
       "runs `quorate recover` first, which raises the revision; refused while a majority answers, and no effect on "
       "the only voter"},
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
      {"client-cert-file", kSince35, kText, "", kIgnored, "", "the server makes no client connections to itself"},
      {"client-key-file", kSince35, kText, "", kIgnored, "", "the server makes no client connections to itself"},
      {"peer-cert-file", kAllVersions, kText, "", kServeFlag, "peer-cert-file", ""},
      {"peer-key-file", kAllVersions, kText, "", kServeFlag, "peer-key-file", ""},
      {"peer-client-cert-auth", kAllVersions, kSwitch, "false", kServeFlag, "peer-client-cert-auth", ""},
      {"peer-trusted-ca-file", kAllVersions, kText, "", kServeFlag, "peer-trusted-ca-file", ""},
      {"peer-auto-tls", kAllVersions, kSwitch, "false", kServeFlag, "peer-auto-tls", ""},
      {"peer-crl-file", kAllVersions, kText, "", kServeFlag, "peer-crl-file", ""},
      {"peer-cert-allowed-cn", kAllVersions, kText, "", kServeFlag, "peer-cert-allowed-cn", ""},
      {"peer-cert-allowed-hostname", kAllVersions, kText, "", kServeFlag, "peer-cert-allowed-hostname", ""},
      {"peer-client-cert-file", kSince35, kText, "", kServeFlag, "peer-client-cert-file", ""},
      {"peer-client-key-file", kSince35, kText, "", kServeFlag, "peer-client-key-file", ""},
      {"peer-skip-client-san-verification", "3.6", kSwitch, "false", kIgnored, "", kNoPeerSanCheck},
      {"experimental-peer-skip-client-san-verification", kAllVersions, kSwitch, "false", kIgnored, "", kNoPeerSanCheck},
      {"self-signed-cert-validity", kSince35, kCount, "1", kIgnored, "",
       "a new self-signed certificate is generated at every start"},
      {"cipher-suites", kAllVersions, kText, "", kServeFlag, "cipher-suites", ""},
      {"tls-min-version", kAllVersions, kText, "TLS1.2", kServeFlag, "tls-min-version", ""},
      {"tls-max-version", kAllVersions, kText, "", kServeFlag, "tls-max-version", ""},
      {"cors", kAllVersions, kText, "*", kServeFlag, "cors", "unless it is set, pages of other origins are refused"},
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
      {"log-format", "3.6", kChoice, "json", kTranslated, "", "json, or console for plain text", "json console"},
      {"log-package-levels", "3.4", kText, "", kIgnored, "", "--log-level sets the level for the whole log"},
      {"debug", "3.4", kSwitch, "false", kTranslated, "", "the same as --log-level=debug"},
      {"enable-log-rotation", kSince35, kSwitch, "false", kTranslated, "", "rotate the files in --log-outputs by size"},
      {"log-rotation-config-json", kSince35, kText,
       R"({"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false})", kTranslated, "",
       "maxsize in MiB, maxage in days, and maxbackups; localtime and compress have no effect"},
      {"metrics", kAllVersions, kText, "basic", kIgnored, "", "/metrics always includes all metrics"},
      {"enable-pprof", kAllVersions, kSwitch, "false", kIgnored, "", "there are no Go profiles: use perf"},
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
      {"warning-apply-duration", "3.6", kTime, "100ms", kServeFlag, "warning-apply-duration", ""},
      {"warning-unary-request-duration", "3.6", kTime, "300ms", kServeFlag, "warning-unary-request-duration", ""},
      {"experimental-warning-apply-duration", kAllVersions, kTime, "100ms", kServeFlag, "warning-apply-duration", ""},
      {"experimental-warning-unary-request-duration", "3.6", kTime, "300ms", kServeFlag,
       "warning-unary-request-duration", ""},
  };
}

std::vector<EtcdOption> TuningOptions() {
  return {
      {"watch-progress-notify-interval", "3.6", kTime, "10m", kServeFlag, "watch-progress-notify-interval", ""},
      {"experimental-watch-progress-notify-interval", kAllVersions, kTime, "10m", kServeFlag,
       "watch-progress-notify-interval", ""},
      {"feature-gates", "3.6", kText, "", kIgnored, "", "Quorate has no feature gates"},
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
      {"memory-mlock", "3.6", kSwitch, "false", kIgnored, "", "memory use is limited by QUORATE_MEMORY"},
      {"experimental-memory-mlock", kSince35, kSwitch, "false", kIgnored, "",
       "memory use is limited by QUORATE_MEMORY"},
      {"downgrade-check-time", "3.6", kTime, "5s", kIgnored, "",
       "members negotiate their common feature level automatically"},
      {"experimental-downgrade-check-time", kSince35, kTime, "5s", kIgnored, "",
       "members negotiate their common feature level automatically"},
      {"unsafe-no-fsync", kAllVersions, kSwitch, "false", kIgnored, "",
       "every write is synced to disk before it is acknowledged"},
  };
}

std::vector<EtcdOption> StartupAndV2Options() {
  return {
      {"enable-v2", kUntil35, kSwitch, "false", kRefused, "",
       "like etcd 3.6, Quorate has no v2 API: migrate v2 clients to v3 first. ETCD_ENABLE_V2 is ignored"},
      {"experimental-enable-v2v3", kUntil35, kText, "", kRefused, "",
       "like etcd 3.6, Quorate has no v2 API: migrate v2 clients to v3 first"},
      {"v2-deprecation", kSince35, kText, "", kIgnored, "", "there is no v2 API"},
      {"proxy", kUntil35, kChoice, "off", kRefused, "",
       "like etcd 3.6, Quorate has no v2 proxy: give clients the members' addresses", "off readonly on"},
      {"proxy-failure-wait", kUntil35, kCount, "5000", kIgnored, "", kNoProxy},
      {"proxy-refresh-interval", kUntil35, kCount, "30000", kIgnored, "", kNoProxy},
      {"proxy-dial-timeout", kUntil35, kCount, "1000", kIgnored, "", kNoProxy},
      {"proxy-write-timeout", kUntil35, kCount, "5000", kIgnored, "", kNoProxy},
      {"proxy-read-timeout", kUntil35, kCount, "0", kIgnored, "", kNoProxy},
      {"config-file", kAllVersions, kText, "", kTranslated, "",
       "etcd's YAML config file; if it is given, other flags and the environment are ignored, as in etcd"},
      {"version", kAllVersions, kSwitch, "false", kTranslated, "", "print the version"},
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
  static const std::vector<EtcdOptionGroup> groups{{"Member", MemberOptions()},
                                                   {"Cluster", ClusterOptions()},
                                                   {"Security", SecurityOptions()},
                                                   {"Logging and monitoring", LoggingOptions()},
                                                   {"Tuning", TuningOptions()},
                                                   {"Startup, proxy and v2", StartupAndV2Options()},
                                                   {"Legacy flags of etcd 0.4", IgnoredOptions()}};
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
