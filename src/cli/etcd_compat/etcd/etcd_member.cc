#include "cli/etcd_compat/etcd/etcd_member.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <filesystem>
#include <span>
#include <utility>

#include "base/quantities.h"
#include "cli/etcd_compat/etcd/etcd_cluster.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "cli/etcd_compat/etcd/etcd_ports.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kElectionMsMax = 50'000;
constexpr std::array<std::string_view, 7> kClientTlsFlags{"cert-file",
                                                          "key-file",
                                                          "client-cert-auth",
                                                          "trusted-ca-file",
                                                          "client-crl-file",
                                                          "auto-tls",
                                                          "client-cert-allowed-hostname"};
constexpr std::array<std::string_view, 8> kPeerTlsFlags{
    "peer-cert-file", "peer-key-file", "peer-client-cert-auth", "peer-trusted-ca-file",
    "peer-crl-file",  "peer-auto-tls", "peer-cert-allowed-cn",  "peer-cert-allowed-hostname"};

// etcd takes any number, the server has bounds.
struct Bounds {
  std::string_view flag;
  std::uint64_t least;
  std::uint64_t most;
};
constexpr std::array kBounds{Bounds{"max-txn-ops", 0, 65'536}, Bounds{"max-request-bytes", 0, 16 << 20},
                             Bounds{"max-concurrent-streams", 0, INT32_MAX},
                             Bounds{"heartbeat-interval", 10, kElectionMsMax},
                             Bounds{"election-timeout", 50, kElectionMsMax}};

std::uint64_t NumberOf(const std::string& text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

bool IsEtcdsDefault(const EtcdOption& option, const std::string& value) {
  const std::string fallback(option.fallback);
  if (value.empty() || value == fallback) return true;
  if (option.value == EtcdValue::kSwitch) return !fallback.empty() && *ParseSwitch(value) == *ParseSwitch(fallback);
  return option.value == EtcdValue::kTime && *ParseDuration(value) == *ParseDuration(fallback);
}

Status CheckUnsupportedOptions(EtcdSettings* settings) {
  for (const auto& [name, value] : settings->given) {
    const EtcdOption& option = *FindEtcdOption(name);
    if (IsEtcdsDefault(option, value)) continue;
    std::string flag = "--" + name;
    if (option.effect == EtcdEffect::kRefused) {
      return Status::InvalidArgument(std::move(flag.append(": ").append(option.text)));
    }
    if (option.effect == EtcdEffect::kNone) {
      settings->remarks.push_back(std::move(flag.append(" has no effect: ").append(option.text)));
    }
  }
  return Status::Ok();
}

void ClampToLimits(EtcdSettings* settings) {
  for (const Bounds& bounds : kBounds) {
    const auto given = settings->given.find(bounds.flag);
    if (given == settings->given.end()) continue;
    const std::uint64_t number = NumberOf(given->second);
    const std::uint64_t clamped = std::clamp(number, bounds.least, bounds.most);
    if (clamped == number) continue;
    given->second = std::to_string(clamped);
    settings->remarks.push_back("--" + given->first + " is " + given->second + ", the " +
                                (clamped < number ? "most" : "least") + " that is possible");
  }
}

Status CheckTimes(const EtcdSettings& settings) {
  const std::uint64_t heartbeat = NumberOf(settings.Of("heartbeat-interval"));
  const std::uint64_t election = NumberOf(settings.Of("election-timeout"));
  const std::string given = "--election-timeout[" + std::to_string(election) + "ms]";
  if (heartbeat == 0) return Status::InvalidArgument("--heartbeat-interval must be >0 (set to 0ms)");
  if (election == 0) return Status::InvalidArgument("--election-timeout must be >0 (set to 0ms)");
  if (election / 5 < heartbeat) {
    return Status::InvalidArgument(given + " should be at least as 5 times as --heartbeat-interval[" +
                                   std::to_string(heartbeat) + "ms]");
  }
  if (election > kElectionMsMax) {
    return Status::InvalidArgument(given + " is too long, and should be set less than " +
                                   std::to_string(kElectionMsMax) + "ms");
  }
  return Status::Ok();
}

// The scheme of a URL decides whether its port speaks TLS: where none does, certificates do not count.
Status ValidateTlsFlags(const std::string& prefix, const std::vector<EtcdUrl>& urls,
                         std::span<const std::string_view> flags, EtcdSettings* settings) {
  const bool certificate = !settings->Of(prefix + "cert-file").empty() && !settings->Of(prefix + "key-file").empty();
  const std::string whose = prefix.empty() ? "client" : "peer";
  const auto secure = std::find_if(urls.begin(), urls.end(), [](const EtcdUrl& url) { return url.tls; });
  if (secure != urls.end()) {
    if (certificate || *ParseSwitch(settings->Of(prefix + "auto-tls"))) return Status::Ok();
    return Status::InvalidArgument("TLS key/cert (--" + prefix + "cert-file, --" + prefix +
                                   "key-file) must be provided for " + whose + " url " + secure->text +
                                   " with HTTPS scheme");
  }
  if (certificate) {
    settings->remarks.push_back("scheme is HTTP while key and cert files are present; ignoring key and cert files of " +
                                whose + " URLs");
  }
  for (const std::string_view flag : flags) settings->given.erase(std::string(flag));
  return Status::Ok();
}

void SetServeFlag(std::string_view name, const std::string& value, server::ServeFlags* flags) {
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (spec.name == name) flags->*spec.field = value;
  }
}

Result<server::ServeConfig> ConfigureAsServe(const EtcdSettings& settings) {
  server::ServeFlags flags;
  flags.logger = settings.Of("log-format") == "console" ? "text" : settings.Of("logger");
  flags.heartbeat_interval = settings.Of("heartbeat-interval");
  flags.election_timeout = settings.Of("election-timeout");
  if (*ParseSwitch(settings.Of("debug"))) flags.log_level = "debug";
  for (const auto& [name, value] : settings.given) {
    const EtcdOption& option = *FindEtcdOption(name);
    if (option.effect == EtcdEffect::kSame && name != "logger") SetServeFlag(option.serve, value, &flags);
  }
  for (const auto& [name, value] : settings.own) SetServeFlag(name, value, &flags);
  flags.name = settings.Of("name");
  flags.data_dir = settings.Of("data-dir");
  if (flags.data_dir.empty()) flags.data_dir = flags.name + ".etcd";
  flags.cluster_token = settings.Of("initial-cluster-token");
  return server::Validate(flags);
}

std::vector<server::ClientAddress> PortsOf(const std::vector<EtcdUrl>& urls) {
  std::vector<server::ClientAddress> ports;
  ports.reserve(urls.size());
  for (const EtcdUrl& url : urls) ports.push_back({url.at, url.tls});
  return ports;
}

void SetPorts(const EtcdPorts& ports, EtcdSettings* settings, server::ServeConfig* config) {
  config->etcds_flags = true;
  config->listen_etcd = PortsOf(ports.client);
  config->listen_metrics = PortsOf(ports.metrics);
  if (settings->own.find("listen-admin") == settings->own.end()) config->listen_admin = {};
  config->advertise_etcd.clear();
  for (const EtcdUrl& url : ports.advertised_client) config->advertise_etcd.push_back(url.text);
  const EtcdUrl& peer = PeerPortToOpen(ports);
  config->listen_peer = peer.at;
  config->listen_peer_named = true;
  if (ports.peer.size() > 1) {
    settings->remarks.push_back("of --listen-peer-urls " + peer.text + " alone is open: a member has one such port");
  }
}

}  // namespace

Result<EtcdMember> ConfigureEtcdMember(EtcdSettings settings) {
  RETURN_IF_ERROR(CheckUnsupportedOptions(&settings));
  RETURN_IF_ERROR(CheckTimes(settings));
  ClampToLimits(&settings);
  const Result<EtcdPorts> ports = ReadEtcdPorts(settings);
  if (!ports.ok()) return ports.status();
  std::vector<EtcdUrl> of_clients = ports->client;
  of_clients.insert(of_clients.end(), ports->metrics.begin(), ports->metrics.end());
  RETURN_IF_ERROR(ValidateTlsFlags("", of_clients, kClientTlsFlags, &settings));
  RETURN_IF_ERROR(ValidateTlsFlags("peer-", ports->peer, kPeerTlsFlags, &settings));
  Result<server::ServeConfig> config = ConfigureAsServe(settings);
  if (!config.ok()) return config.status();
  SetPorts(*ports, &settings, &*config);
  const bool used = std::filesystem::exists(std::filesystem::path(config->data_dir) / "cluster");
  RETURN_IF_ERROR(SetEtcdCluster(ports->advertised_peer, used, &settings, &*config));
  return EtcdMember{*std::move(config), std::move(settings.remarks)};
}

}  // namespace quorate::cli
