#include "cli/etcd_compat/etcd/etcd_options.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "base/quantities.h"
#include "cli/etcd_compat/etcd/etcd_urls.h"

namespace quorate::cli {
namespace {

using enum EtcdValue;
using enum EtcdEffect;

constexpr std::string_view kEver = "3.4 3.5 3.6";
constexpr std::string_view kUntil35 = "3.4 3.5";
constexpr std::string_view kSince35 = "3.5 3.6";

constexpr std::string_view kNoBbolt = "the keyspace is not in a bbolt file";
constexpr std::string_view kNoTracing = "there is no distributed tracing";
constexpr std::string_view kNoProxy = "there is no v2 proxy";
constexpr std::string_view kChecksums = "whatever is read from the disk is held to its checksum, always";
constexpr std::string_view kOfDiscovery = "belongs to discovery, which is refused";
constexpr std::string_view kBothWays = "links to other members show the certificate of --peer-cert-file";
constexpr std::string_view kAnyName = "a member's certificate is held to its CA, not to the address that it comes from";
constexpr std::string_view kCheckpoints = "a lease always goes on where it was after a change of leader";
constexpr std::string_view kCompacts = "compaction is done in small steps that give way to requests";
constexpr std::string_view kSlow = "how long requests take is in /metrics, not in the log";
constexpr std::string_view kTimeouts = "members find out by themselves that a link is dead";
constexpr std::string_view kDiscoveryCure = "write the members into --initial-cluster, the same list on each of them";
constexpr std::string_view kLogSize = "how much of the log is kept goes by bytes: QUORATE_LOG_KEEP";

std::vector<EtcdOption> MemberOptions() {
  return {
      {"name", kEver, kText, "default", kMember, "", "this member's name, and its key in --initial-cluster"},
      {"data-dir", kEver, kText, "", kMember, "",
       "where everything durable lives, by default NAME.etcd; a directory that an etcd wrote is refused untouched"},
      {"wal-dir", kEver, kText, "", kNone, "", "the log is in --data-dir with the rest"},
      {"snapshot-count", kEver, kCount, "100000", kNone, "", kLogSize},
      {"heartbeat-interval", kEver, kCount, "100", kSame, "heartbeat-interval", "at least 10"},
      {"election-timeout", kEver, kCount, "1000", kSame, "election-timeout", ""},
      {"initial-election-tick-advance", kEver, kSwitch, "true", kNone, "", "the first election needs no such help"},
      {"listen-peer-urls", kEver, kUrls, "http://localhost:2380", kMember, "",
       "where the other members connect; of several the one that --initial-advertise-peer-urls names, else the first"},
      {"listen-client-urls", kEver, kUrls, "http://localhost:2379", kMember, "",
       "where clients connect: gRPC, the JSON gateway, /health, /version, /metrics"},
      {"listen-client-http-urls", "3.4 3.5 3.6", kUrls, "", kMember, "",
       "more of the same: every client port speaks both gRPC and HTTP"},
      {"listen-metrics-urls", kEver, kUrls, "", kMember, "", "ports with /metrics, /health, /livez and /readyz alone"},
      {"max-snapshots", kEver, kCount, "5", kNone, "", "there is one snapshot, and nothing to clean up"},
      {"max-wals", kEver, kCount, "5", kNone, "", kLogSize},
      {"quota-backend-bytes", kEver, kInteger, "0", kSame, "quota-backend-bytes", ""},
      {"backend-bbolt-freelist-type", kSince35, kText, "map", kNone, "", kNoBbolt},
      {"backend-batch-interval", kEver, kTime, "0s", kNone, "", kNoBbolt},
      {"backend-batch-limit", kEver, kInteger, "0", kNone, "", kNoBbolt},
      {"max-txn-ops", kEver, kCount, "128", kSame, "max-txn-ops", "at most 65536"},
      {"max-request-bytes", kEver, kCount, "1572864", kSame, "max-request-bytes", "from 1 KiB to 16 MiB"},
      {"max-concurrent-streams", kEver, kCount, "4096", kSame, "max-concurrent-streams",
       "by default 4096, where etcd has no limit"},
      {"enable-grpc-gateway", kEver, kSwitch, "true", kSame, "enable-grpc-gateway",
       "true by default, also with --config-file"},
      {"grpc-keepalive-min-time", kEver, kTime, "5s", kNone, "", "etcd's default holds"},
      {"grpc-keepalive-interval", kEver, kTime, "2h", kNone, "", "idle connections cost next to nothing"},
      {"grpc-keepalive-timeout", kEver, kTime, "20s", kNone, "", "idle connections cost next to nothing"},
      {"socket-reuse-port", kSince35, kSwitch, "false", kNone, "", "a port is opened by one server"},
      {"socket-reuse-address", kSince35, kSwitch, "false", kNone, "", "it is always set"},
      {"raft-read-timeout", kSince35, kTime, "5s", kNone, "", kTimeouts},
      {"raft-write-timeout", kSince35, kTime, "5s", kNone, "", kTimeouts},
  };
}

std::vector<EtcdOption> ClusterOptions() {
  return {
      {"initial-advertise-peer-urls", kEver, kUrls, "http://localhost:2380", kMember, "",
       "where the other members reach this one; of several the first"},
      {"initial-cluster", kEver, kText, "", kMember, "",
       "NAME=URL,NAME=URL of all members; by default this one alone. Ignored once there is data"},
      {"initial-cluster-state", kEver, kChoice, "new", kMember, "", "existing: this member joins, after member add",
       "new existing"},
      {"initial-cluster-token", kEver, kText, "etcd-cluster", kMember, "",
       "keeps clusters with the same addresses apart; ids follow from it as in etcd"},
      {"advertise-client-urls", kEver, kUrls, "http://localhost:2379", kMember, "", "what the list of members says"},
      {"discovery", kEver, kText, "", kRefused, "", kDiscoveryCure},
      {"discovery-srv", kEver, kText, "", kRefused, "", kDiscoveryCure},
      {"discovery-srv-name", kEver, kText, "", kRefused, "", kDiscoveryCure},
      {"discovery-token", "3.6", kText, "", kRefused, "", kDiscoveryCure},
      {"discovery-endpoints", "3.6", kText, "", kRefused, "", kDiscoveryCure},
      {"discovery-fallback", kEver, kChoice, "proxy", kNone, "", kOfDiscovery, "proxy exit"},
      {"discovery-proxy", kEver, kText, "", kNone, "", kOfDiscovery},
      {"discovery-dial-timeout", "3.6", kTime, "2s", kNone, "", kOfDiscovery},
      {"discovery-request-timeout", "3.6", kTime, "5s", kNone, "", kOfDiscovery},
      {"discovery-keepalive-time", "3.6", kTime, "2s", kNone, "", kOfDiscovery},
      {"discovery-keepalive-timeout", "3.6", kTime, "6s", kNone, "", kOfDiscovery},
      {"discovery-insecure-transport", "3.6", kSwitch, "true", kNone, "", kOfDiscovery},
      {"discovery-insecure-skip-tls-verify", "3.6", kSwitch, "false", kNone, "", kOfDiscovery},
      {"discovery-cert", "3.6", kText, "", kNone, "", kOfDiscovery},
      {"discovery-key", "3.6", kText, "", kNone, "", kOfDiscovery},
      {"discovery-cacert", "3.6", kText, "", kNone, "", kOfDiscovery},
      {"discovery-user", "3.6", kText, "", kNone, "", kOfDiscovery},
      {"discovery-password", "3.6", kText, "", kNone, "", kOfDiscovery},
      {"strict-reconfig-check", kEver, kSwitch, "true", kNone, "", "changes that would cost the quorum are refused"},
      {"pre-vote", kEver, kSwitch, "true", kNone, "", "it is always on"},
      {"max-learners", "3.6", kInteger, "1", kNone, "", "a cluster has one learner at a time"},
      {"auto-compaction-mode", kEver, kText, "periodic", kSame, "auto-compaction-mode", ""},
      {"auto-compaction-retention", kEver, kText, "0", kSame, "auto-compaction-retention", ""},
      {"next-cluster-version-compatible", "3.4", kSwitch, "false", kNone, "", "upgrades need no such step"},
      {"force-new-cluster", kEver, kSwitch, "false", kRefused, "",
       "start without it, save what the member has (`etcdctl snapshot save` needs no majority), and restore that as a "
       "cluster of one: `quorate snapshot restore --help`"},
  };
}

std::vector<EtcdOption> SecurityOptions() {
  return {
      {"cert-file", kEver, kText, "", kSame, "cert-file", ""},
      {"key-file", kEver, kText, "", kSame, "key-file", ""},
      {"client-cert-auth", kEver, kSwitch, "false", kSame, "client-cert-auth", ""},
      {"trusted-ca-file", kEver, kText, "", kSame, "trusted-ca-file", ""},
      {"auto-tls", kEver, kSwitch, "false", kSame, "auto-tls", ""},
      {"client-crl-file", kEver, kText, "", kSame, "client-crl-file", ""},
      {"client-cert-allowed-hostname", kEver, kText, "", kSame, "client-cert-allowed-hostname", ""},
      {"client-cert-file", kSince35, kText, "", kNone, "", "the server is no client of itself"},
      {"client-key-file", kSince35, kText, "", kNone, "", "the server is no client of itself"},
      {"peer-cert-file", kEver, kText, "", kSame, "peer-cert-file", ""},
      {"peer-key-file", kEver, kText, "", kSame, "peer-key-file", ""},
      {"peer-client-cert-auth", kEver, kSwitch, "false", kSame, "peer-client-cert-auth", ""},
      {"peer-trusted-ca-file", kEver, kText, "", kSame, "peer-trusted-ca-file", ""},
      {"peer-auto-tls", kEver, kSwitch, "false", kSame, "peer-auto-tls", ""},
      {"peer-crl-file", kEver, kText, "", kSame, "peer-crl-file", ""},
      {"peer-cert-allowed-cn", kEver, kText, "", kSame, "peer-cert-allowed-cn", ""},
      {"peer-cert-allowed-hostname", kEver, kText, "", kSame, "peer-cert-allowed-hostname", ""},
      {"peer-client-cert-file", kSince35, kText, "", kNone, "", kBothWays},
      {"peer-client-key-file", kSince35, kText, "", kNone, "", kBothWays},
      {"peer-skip-client-san-verification", "3.6", kSwitch, "false", kNone, "", kAnyName},
      {"experimental-peer-skip-client-san-verification", kEver, kSwitch, "false", kNone, "", kAnyName},
      {"self-signed-cert-validity", kSince35, kCount, "1", kNone, "", "such a certificate is made at every start"},
      {"cipher-suites", kEver, kText, "", kSame, "cipher-suites", ""},
      {"tls-min-version", kEver, kText, "TLS1.2", kSame, "tls-min-version", ""},
      {"tls-max-version", kEver, kText, "", kNone, "", "TLS 1.3 is always offered besides"},
      {"cors", kEver, kText, "*", kSame, "cors", ""},
      {"host-whitelist", kEver, kText, "*", kSame, "host-whitelist", ""},
      {"auth-token", kEver, kText, "simple", kSame, "auth-token", ""},
      {"auth-token-ttl", kEver, kCount, "300", kSame, "auth-token-ttl", ""},
      {"bcrypt-cost", kEver, kCount, "10", kSame, "bcrypt-cost", ""},
  };
}

std::vector<EtcdOption> ReportOptions() {
  return {
      {"logger", kEver, kText, "zap", kSame, "logger", ""},
      {"log-level", kEver, kText, "info", kSame, "log-level", ""},
      {"log-outputs", kEver, kText, "default", kSame, "log-outputs", ""},
      {"log-output", "3.4", kText, "default", kSame, "log-outputs", "the older name of --log-outputs"},
      {"log-format", "3.6", kChoice, "json", kMember, "", "console: lines of text", "json console"},
      {"log-package-levels", "3.4", kText, "", kNone, "", "the log has one level: --log-level"},
      {"debug", "3.4", kSwitch, "false", kMember, "", "the same as --log-level=debug"},
      {"enable-log-rotation", kSince35, kSwitch, "false", kNone, "", "logrotate does that; SIGHUP opens the file anew"},
      {"log-rotation-config-json", kSince35, kText,
       R"({"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false})", kNone, "",
       "logrotate does that; SIGHUP opens the file anew"},
      {"metrics", kEver, kText, "basic", kNone, "", "/metrics always has everything"},
      {"enable-pprof", kEver, kSwitch, "false", kNone, "", "there are no profiles of Go's: use perf"},
      {"enable-distributed-tracing", "3.6", kSwitch, "false", kNone, "", kNoTracing},
      {"distributed-tracing-address", "3.6", kText, "localhost:4317", kNone, "", kNoTracing},
      {"distributed-tracing-service-name", "3.6", kText, "etcd", kNone, "", kNoTracing},
      {"distributed-tracing-instance-id", "3.6", kText, "", kNone, "", kNoTracing},
      {"distributed-tracing-sampling-rate", "3.6", kInteger, "0", kNone, "", kNoTracing},
      {"experimental-enable-distributed-tracing", kSince35, kSwitch, "false", kNone, "", kNoTracing},
      {"experimental-distributed-tracing-address", kSince35, kText, "localhost:4317", kNone, "", kNoTracing},
      {"experimental-distributed-tracing-service-name", kSince35, kText, "etcd", kNone, "", kNoTracing},
      {"experimental-distributed-tracing-instance-id", kSince35, kText, "", kNone, "", kNoTracing},
      {"experimental-distributed-tracing-sampling-rate", kSince35, kInteger, "0", kNone, "", kNoTracing},
      {"warning-apply-duration", "3.6", kTime, "100ms", kNone, "", kSlow},
      {"warning-unary-request-duration", "3.6", kTime, "300ms", kNone, "", kSlow},
      {"experimental-warning-apply-duration", kEver, kTime, "100ms", kNone, "", kSlow},
      {"experimental-warning-unary-request-duration", "3.6", kTime, "300ms", kNone, "", kSlow},
  };
}

std::vector<EtcdOption> TuningOptions() {
  return {
      {"watch-progress-notify-interval", "3.6", kTime, "10m", kSame, "watch-progress-notify-interval", ""},
      {"experimental-watch-progress-notify-interval", kEver, kTime, "10m", kSame, "watch-progress-notify-interval", ""},
      {"feature-gates", "3.6", kText, "", kNone, "", "none of etcd's features is a matter of choice here"},
      {"corrupt-check-time", "3.6", kTime, "0s", kNone, "", kChecksums},
      {"compact-hash-check-time", "3.6", kTime, "1m", kNone, "", kChecksums},
      {"experimental-initial-corrupt-check", kEver, kSwitch, "false", kNone, "", kChecksums},
      {"experimental-corrupt-check-time", kEver, kTime, "0s", kNone, "", kChecksums},
      {"experimental-compact-hash-check-enabled", kSince35, kSwitch, "false", kNone, "", kChecksums},
      {"experimental-compact-hash-check-time", kSince35, kTime, "1m", kNone, "", kChecksums},
      {"compaction-batch-limit", "3.6", kInteger, "0", kNone, "", kCompacts},
      {"compaction-sleep-interval", "3.6", kTime, "0s", kNone, "", kCompacts},
      {"experimental-compaction-batch-limit", kEver, kInteger, "0", kNone, "", kCompacts},
      {"experimental-compaction-sleep-interval", kSince35, kTime, "0s", kNone, "", kCompacts},
      {"experimental-enable-lease-checkpoint", kEver, kSwitch, "false", kNone, "", kCheckpoints},
      {"experimental-enable-lease-checkpoint-persist", kEver, kSwitch, "false", kNone, "", kCheckpoints},
      {"snapshot-catchup-entries", "3.6", kCount, "5000", kNone, "", kLogSize},
      {"experimental-snapshot-catchup-entries", kSince35, kCount, "5000", kNone, "", kLogSize},
      {"bootstrap-defrag-threshold-megabytes", "3.6", kCount, "0", kNone, "", kNoBbolt},
      {"experimental-bootstrap-defrag-threshold-megabytes", kSince35, kCount, "0", kNone, "", kNoBbolt},
      {"experimental-stop-grpc-service-on-defrag", kSince35, kSwitch, "false", kNone, "", kNoBbolt},
      {"experimental-txn-mode-write-with-shared-buffer", kSince35, kSwitch, "true", kNone, "", kNoBbolt},
      {"experimental-backend-bbolt-freelist-type", "3.4", kText, "array", kNone, "", kNoBbolt},
      {"memory-mlock", "3.6", kSwitch, "false", kNone, "", "what may be in memory is bounded: QUORATE_MEMORY"},
      {"experimental-memory-mlock", kSince35, kSwitch, "false", kNone, "",
       "what may be in memory is bounded: QUORATE_MEMORY"},
      {"downgrade-check-time", "3.6", kTime, "5s", kNone, "", "members agree on their common level by themselves"},
      {"experimental-downgrade-check-time", kSince35, kTime, "5s", kNone, "",
       "members agree on their common level by themselves"},
      {"unsafe-no-fsync", kEver, kSwitch, "false", kNone, "", "every write is on the disk before it is acknowledged"},
  };
}

std::vector<EtcdOption> FormerOptions() {
  return {
      {"enable-v2", kUntil35, kSwitch, "false", kRefused, "",
       "there is no v2 API, as there is none in etcd 3.6: move its clients to v3 first. ETCD_ENABLE_V2 is ignored"},
      {"experimental-enable-v2v3", kUntil35, kText, "", kRefused, "",
       "there is no v2 API, as there is none in etcd 3.6: move its clients to v3 first"},
      {"v2-deprecation", kSince35, kText, "", kNone, "", "there is no v2 API"},
      {"proxy", kUntil35, kChoice, "off", kRefused, "",
       "there is no v2 proxy, as there is none in etcd 3.6: give clients the members' addresses", "off readonly on"},
      {"proxy-failure-wait", kUntil35, kCount, "5000", kNone, "", kNoProxy},
      {"proxy-refresh-interval", kUntil35, kCount, "30000", kNone, "", kNoProxy},
      {"proxy-dial-timeout", kUntil35, kCount, "1000", kNone, "", kNoProxy},
      {"proxy-write-timeout", kUntil35, kCount, "5000", kNone, "", kNoProxy},
      {"proxy-read-timeout", kUntil35, kCount, "0", kNone, "", kNoProxy},
      {"config-file", kEver, kText, "", kMember, "",
       "etcd's YAML file; with it other flags and the environment are ignored, as in etcd"},
      {"version", kEver, kSwitch, "false", kMember, "", "prints the version"},
  };
}

// Flags of etcd 0.4, which the newer ones take and ignore.
std::vector<EtcdOption> IgnoredOptions() {
  std::vector<EtcdOption> all;
  for (const std::string_view name :
       {"cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer",
        "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v",
        "vv", "test.coverprofile", "test.outputdir"}) {
    all.push_back({name, kEver, kSwitch, "", kNone, "", "etcd ignores it too"});
  }
  return all;
}

Status WrongNumber(std::errc error) {
  return Status::InvalidArgument(error == std::errc::result_out_of_range ? "value out of range" : "parse error");
}

template <class Number>
Status CheckNumber(const std::string& text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? Status::Ok() : WrongNumber(error);
}

}  // namespace

const std::vector<EtcdOptionGroup>& EtcdOptionGroups() {
  static const std::vector<EtcdOptionGroup> groups{
      {"Member", MemberOptions()},      {"Cluster", ClusterOptions()},
      {"Security", SecurityOptions()},  {"Log and monitoring", ReportOptions()},
      {"Tuning", TuningOptions()},      {"Start, proxy and v2", FormerOptions()},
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
  const auto found = std::find_if(all.begin(), all.end(), [&](const EtcdOption& one) { return one.name == name; });
  return found == all.end() ? nullptr : &*found;
}

Status CheckEtcdValue(const EtcdOption& option, const std::string& text) {
  switch (option.value) {
    case kText:
      return Status::Ok();
    case kSwitch:
      return ParseSwitch(text).ok() ? Status::Ok() : Status::InvalidArgument("parse error");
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
