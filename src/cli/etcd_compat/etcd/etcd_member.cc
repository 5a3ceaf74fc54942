#include "cli/etcd_compat/etcd/etcd_member.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/quantities.h"
#include "cli/etcd_compat/etcd/etcd_cluster.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "cli/etcd_compat/etcd/etcd_ports.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kElectionMsMax = 50'000;
constexpr std::uint64_t kLogFileMebibytes = 100;
constexpr std::array<std::string_view, 7> kClientTlsFlags{"cert-file",
                                                          "key-file",
                                                          "client-cert-auth",
                                                          "trusted-ca-file",
                                                          "client-crl-file",
                                                          "auto-tls",
                                                          "client-cert-allowed-hostname"};
constexpr std::array<std::string_view, 10> kPeerTlsFlags{
    "peer-cert-file",        "peer-key-file",       "peer-client-cert-auth", "peer-trusted-ca-file",
    "peer-crl-file",         "peer-auto-tls",       "peer-cert-allowed-cn",  "peer-cert-allowed-hostname",
    "peer-client-cert-file", "peer-client-key-file"};

// etcd accepts any number for these flags. The server has limits, so values outside them are clamped with a warning.
struct FlagLimits {
  std::string_view flag;
  std::uint64_t min;
  std::uint64_t max;
};
constexpr std::array kFlagLimits{FlagLimits{"max-txn-ops", 0, 65'536}, FlagLimits{"max-request-bytes", 0, 16 << 20},
                                 FlagLimits{"max-concurrent-streams", 0, INT32_MAX},
                                 FlagLimits{"heartbeat-interval", 10, kElectionMsMax},
                                 FlagLimits{"election-timeout", 50, kElectionMsMax}};

bool IsEtcdDefault(const EtcdOption& option, const std::string& value) {
  const std::string default_value(option.default_value);
  if (value.empty() || value == default_value) return true;
  if (option.type == EtcdValueType::kSwitch)
    return !default_value.empty() && *ParseBoolValue(value) == *ParseBoolValue(default_value);
  return option.type == EtcdValueType::kTime && *ParseDuration(value) == *ParseDuration(default_value);
}

Status CheckUnsupportedOptions(bool has_data, EtcdSettings* settings) {
  for (const auto& [name, value] : settings->etcd_flags) {
    const EtcdOption& option = *FindEtcdOption(name);
    // Discovery only founds a cluster, so etcd also ignores it once the member has data.
    if (IsEtcdDefault(option, value) || (has_data && name.starts_with("discovery"))) continue;
    std::string flag = "--" + name;
    if (option.effect == EtcdEffect::kRefused) {
      return Status::InvalidArgument(std::move(flag.append(": ").append(option.help)));
    }
    // The other ignored flags tune mechanisms that Quorate lacks, or ask for less safety than it has.
    if (name.ends_with("memory-mlock"))
      server::AddUnlessAccepted({name, "secrets in memory may be written to swap"}, &settings->ignored_settings);
    if (option.effect == EtcdEffect::kIgnored) {
      settings->warnings.push_back(std::move(flag.append(" has no effect: ").append(option.help)));
    }
  }
  return Status::Ok();
}

void ClampToLimits(EtcdSettings* settings) {
  for (const FlagLimits& limits : kFlagLimits) {
    const auto given = settings->etcd_flags.find(limits.flag);
    if (given == settings->etcd_flags.end()) continue;
    const std::uint64_t number = ParseLeadingInteger<std::uint64_t>(given->second);
    const std::uint64_t clamped = std::clamp(number, limits.min, limits.max);
    if (clamped == number) continue;
    given->second = std::to_string(clamped);
    settings->warnings.push_back("--" + given->first + " was changed to " + given->second + ", the " +
                                 (clamped < number ? "largest" : "smallest") + " supported value");
  }
}

Status ValidateRaftTimeouts(const EtcdSettings& settings) {
  const std::uint64_t heartbeat = ParseLeadingInteger<std::uint64_t>(settings.Get("heartbeat-interval"));
  const std::uint64_t election = ParseLeadingInteger<std::uint64_t>(settings.Get("election-timeout"));
  const std::string election_flag = "--election-timeout[" + std::to_string(election) + "ms]";
  if (heartbeat == 0) return Status::InvalidArgument("--heartbeat-interval must be >0 (set to 0ms)");
  if (election == 0) return Status::InvalidArgument("--election-timeout must be >0 (set to 0ms)");
  if (election / 5 < heartbeat) {
    return Status::InvalidArgument(election_flag + " should be at least as 5 times as --heartbeat-interval[" +
                                   std::to_string(heartbeat) + "ms]");
  }
  if (election > kElectionMsMax) {
    return Status::InvalidArgument(election_flag + " is too long, and should be set less than " +
                                   std::to_string(kElectionMsMax) + "ms");
  }
  return Status::Ok();
}

// The scheme of a URL determines whether its port uses TLS. If no URL does, the TLS `flags` are dropped from
// `settings`.
Status ValidateTlsFlags(const std::string& prefix, const std::vector<EtcdUrl>& urls,
                        std::span<const std::string_view> flags, EtcdSettings* settings) {
  const bool has_certificate =
      !settings->Get(prefix + "cert-file").empty() && !settings->Get(prefix + "key-file").empty();
  const std::string url_kind = prefix.empty() ? "client" : "peer";
  const auto tls_url = std::find_if(urls.begin(), urls.end(), [](const EtcdUrl& url) { return url.tls; });
  if (tls_url != urls.end()) {
    if (has_certificate || *ParseBoolValue(settings->Get(prefix + "auto-tls"))) return Status::Ok();
    return Status::InvalidArgument("TLS key/cert (--" + prefix + "cert-file, --" + prefix +
                                   "key-file) must be provided for " + url_kind + " url " + tls_url->text +
                                   " with HTTPS scheme");
  }
  if (has_certificate) {
    settings->warnings.push_back(
        "scheme is HTTP while key and cert files are present; ignoring key and cert files of " + url_kind + " URLs");
  }
  for (const std::string_view flag : flags) settings->etcd_flags.erase(std::string(flag));
  return Status::Ok();
}

void SetServeFlag(std::string_view name, const std::string& value, server::ServeFlags* flags) {
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (spec.name == name) flags->*spec.field = value;
  }
}

Result<server::ServeConfig> BuildServeConfig(const EtcdSettings& settings) {
  server::ServeFlags flags;
  flags.logger = settings.Get("log-format") == "console" ? "text" : settings.Get("logger");
  flags.heartbeat_interval = settings.Get("heartbeat-interval");
  flags.election_timeout = settings.Get("election-timeout");
  if (*ParseBoolValue(settings.Get("debug"))) flags.log_level = "debug";
  for (const auto& [name, value] : settings.etcd_flags) {
    const EtcdOption& option = *FindEtcdOption(name);
    if (option.effect == EtcdEffect::kServeFlag && name != "logger") SetServeFlag(option.serve_flag, value, &flags);
  }
  for (const auto& [name, value] : settings.quorate_flags) SetServeFlag(name, value, &flags);
  flags.name = settings.Get("name");
  flags.data_dir = settings.DataDir();
  flags.cluster_token = settings.Get("initial-cluster-token");
  return server::Validate(flags);
}

env::HostPort BindAddressOf(const EtcdUrl& url) {
  return {env::WithBothFamilies(url.address.host), url.address.port};
}

std::vector<server::ClientAddress> ToClientAddresses(const std::vector<EtcdUrl>& urls) {
  std::vector<server::ClientAddress> ports;
  ports.reserve(urls.size());
  for (const EtcdUrl& url : urls) ports.push_back({BindAddressOf(url), url.tls});
  return ports;
}

void SetPorts(const EtcdPorts& ports, EtcdSettings* settings, server::ServeConfig* config) {
  config->uses_etcd_flags = true;
  config->listen_etcd = ToClientAddresses(ports.client);
  config->listen_metrics = ToClientAddresses(ports.metrics);
  if (settings->quorate_flags.find("listen-admin") == settings->quorate_flags.end()) config->listen_admin = {};
  config->advertise_etcd.clear();
  for (const EtcdUrl& url : ports.advertised_client) config->advertise_etcd.push_back(url.text);
  std::vector<server::HostPort> peers;
  for (const EtcdUrl& url : PeerUrlsByReach(ports)) {
    if (url.tls == config->peer_tls.enabled()) {
      peers.push_back(BindAddressOf(url));
    } else {
      settings->warnings.push_back("--listen-peer-urls: " + url.text + " stays closed, because the peers use TLS");
    }
  }
  CHECK(!peers.empty()) << "ValidateTlsFlags enables TLS exactly if a URL has it";
  config->listen_peer = peers.front();
  config->more_listen_peers.assign(peers.begin() + 1, peers.end());
  config->listen_peer_explicit = true;
}

// Returns 0 if the flat JSON object `json` has no such number.
std::uint64_t JsonNumber(const std::string& json, const std::string& name) {
  const std::size_t key = json.find('"' + name + '"');
  if (key == std::string::npos) return 0;
  const std::size_t value = json.find_first_not_of(": \t\r\n", key + name.size() + 2);
  return value == std::string::npos
             ? 0
             : std::min<std::uint64_t>(ParseLeadingInteger<std::uint64_t>(json.substr(value)), INT32_MAX);
}

LogRotation ReadLogRotation(const EtcdSettings& settings) {
  if (!*ParseBoolValue(settings.Get("enable-log-rotation"))) return {};
  const std::string json = settings.Get("log-rotation-config-json");
  const std::uint64_t mebibytes = JsonNumber(json, "maxsize");
  return {(mebibytes == 0 ? kLogFileMebibytes : mebibytes) << 20, JsonNumber(json, "maxbackups"),
          JsonNumber(json, "maxage")};
}

}  // namespace

Result<EtcdMember> ConfigureEtcdMember(EtcdSettings settings) {
  const bool used = settings.HasData();
  RETURN_IF_ERROR(CheckUnsupportedOptions(used, &settings));
  RETURN_IF_ERROR(ValidateRaftTimeouts(settings));
  ClampToLimits(&settings);
  ASSIGN_OR_RETURN(const EtcdPorts ports, ReadEtcdPorts(settings));
  std::vector<EtcdUrl> client_urls = ports.client;
  client_urls.insert(client_urls.end(), ports.metrics.begin(), ports.metrics.end());
  RETURN_IF_ERROR(ValidateTlsFlags("", client_urls, kClientTlsFlags, &settings));
  RETURN_IF_ERROR(ValidateTlsFlags("peer-", ports.peer, kPeerTlsFlags, &settings));
  ASSIGN_OR_RETURN(server::ServeConfig config, BuildServeConfig(settings));
  SetPorts(ports, &settings, &config);
  config.log.rotation = ReadLogRotation(settings);
  config.force_new_cluster = *ParseBoolValue(settings.Get("force-new-cluster"));
  RETURN_IF_ERROR(SetEtcdCluster(ports.advertised_peer, used, &settings, &config));
  config.ignored_settings = std::move(settings.ignored_settings);
  return EtcdMember{std::move(config), std::move(settings.warnings)};
}

}  // namespace quorate::cli
