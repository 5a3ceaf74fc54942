#include "node/config/config.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <utility>

#include "base/codec.h"
#include "base/quantities.h"
#include "base/sha256.h"
#include "base/time_units.h"
#include "node/config/compaction_flags.h"
#include "node/config/consul_settings.h"
#include "node/config/require_auth.h"
#include "node/config/site_flags.h"
#include "node/config/space_flags.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/jvm_flags.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kMemoryMin = 64 << 20;
constexpr std::uint64_t kDefaultMemory = 512 << 20;
constexpr int kBcryptCostMin = 4;
constexpr int kBcryptCostMax = 31;
constexpr std::uint64_t kLogKeepMin = 1 << 20;
constexpr std::uint64_t kRequestBytesMin = 1 << 10;
constexpr std::uint64_t kRequestBytesMax = 16 << 20;  // far below a peer frame, whatever is around it
constexpr int kTxnOperationsMax = 1 << 16;
constexpr std::uint64_t kSizeMax = std::uint64_t{1} << 50;
constexpr std::uint64_t kRateMax = std::uint64_t{8} << 30;  // times a second in nanoseconds fits 64 bits
constexpr std::uint64_t kTimeMax = 3650 * 86'400 * kSecond;
constexpr std::uint64_t kTokenTtlMax = 365 * 86'400 * kSecond;
constexpr std::uint64_t kHeartbeatMin = 10 * kMillisecond;  // a tick of the protocols
constexpr std::uint64_t kElectionMax = 50 * kSecond;
constexpr std::uint64_t kHeartbeatsOfElection = 5;  // as etcd: a lost heartbeat or two must not look like a dead leader
constexpr std::string_view kDefaultPeer = "127.0.0.1:2380";
constexpr std::string_view kDefaultEtcd = "127.0.0.1:2379";
constexpr std::string_view kDefaultAdmin = "127.0.0.1:7070";
constexpr std::string_view kNoPort = "none";

// The first 63 bits of a SHA-256: never 0, and positive as a signed number too.
std::uint64_t Hash63(std::string_view text) {
  std::uint64_t id = 0;
  for (const unsigned char byte : Sha256::Of(text).substr(0, 8)) id = id << 8 | byte;
  id &= ~(1ull << 63);
  return id == 0 ? 1 : id;
}

Status FlagError(std::string_view flag, const std::string& what) {
  return Status::InvalidArgument("--" + std::string(flag) + ": " + what);
}

// As ParseAddress; a scheme that contradicts the TLS flags is refused.
Result<HostPort> ParseUrl(std::string_view flag, std::string_view text, const env::TlsOptions& tls,
                          std::string_view certificate_flag) {
  text = Trim(text);
  Result<HostPort> parsed = ParseAddress(text);
  if (!parsed.ok()) return FlagError(flag, parsed.status().message());
  const std::string files = "--" + std::string(certificate_flag) + " FILE and its key";
  if (text.starts_with("https://") && !tls.enabled()) return FlagError(flag, "https:// needs " + files);
  if (text.starts_with("http://") && tls.enabled()) {
    return FlagError(flag, "http:// and " + files + " contradict each other: write https://, or HOST:PORT alone");
  }
  return parsed;
}

bool IsSocketFile(const ClientAddress& address) {
  return address.host_port.host.starts_with(env::kSocketFileScheme);
}

// As etcd's flags: separated by commas, socket files among them, which speak no TLS whatever the others do. Nor does
// http:// if `mixed`; without that it is taken for a mistake where there is a certificate.
Result<std::vector<ClientAddress>> ParseClientUrls(std::string_view flag, std::string_view list,
                                                   const env::TlsOptions& tls, bool mixed) {
  std::vector<ClientAddress> addresses;
  for (const std::string_view item : SplitList(list)) {
    const bool file = item.starts_with(env::kSocketFileScheme);
    const bool clear = file || (mixed && item.starts_with("http://"));
    const Result<HostPort> parsed =
        file ? env::ParseSocketFile(item) : ParseUrl(flag, item, clear ? env::TlsOptions{} : tls, "cert-file");
    if (!parsed.ok()) return file ? FlagError(flag, parsed.status().message()) : parsed.status();
    if (file || parsed->port != 0) addresses.push_back({*parsed, tls.enabled() && !clear});
  }
  return addresses;
}

Result<HostPort> ParsePeerUrl(std::string_view flag, std::string_view text, const ServeConfig& config) {
  return ParseUrl(flag, text, config.peer_tls, "peer-cert-file");
}

Result<bool> SwitchOf(const std::string& flag, const std::string& text) {
  if (text.empty()) return false;
  Result<bool> on = ParseBoolValue(text);
  return on.ok() ? on : FlagError(flag, on.status().message());
}

// etcd's four flags of a port; `prefix` is "peer-" for the peers'.
Result<env::TlsOptions> ParseTls(const std::string& prefix, const std::string& certificate, const std::string& key,
                                 const std::string& ca, const std::string& auth) {
  env::TlsOptions tls;
  tls.certificate_file = certificate;
  tls.key_file = key;
  tls.ca_file = ca;
  const Result<bool> wants = SwitchOf(prefix + "client-cert-auth", auth);
  if (!wants.ok()) return wants.status();
  tls.client_cert_auth = *wants;
  const std::string both = "--" + prefix + "cert-file and --" + prefix + "key-file";
  if (certificate.empty() != key.empty()) {
    return FlagError(prefix + (certificate.empty() ? "key-file" : "cert-file"), "TLS needs both " + both);
  }
  if (!tls.enabled() && !ca.empty()) return FlagError(prefix + "trusted-ca-file", "means nothing without " + both);
  if (!tls.enabled() && *wants) return FlagError(prefix + "client-cert-auth", "means nothing without " + both);
  return tls;
}

// A certificate from a file counts for more, as in etcd.
Status SetAutoTls(const std::string& flag, const std::string& text, env::TlsOptions* tls) {
  const Result<bool> wants = SwitchOf(flag, text);
  if (!wants.ok()) return wants.status();
  tls->self_signed = *wants && tls->certificate_file.empty();
  return Status::Ok();
}

// Whoever shows no certificate would be let in past them.
Status CheckCertificateRules(const std::vector<std::pair<std::string_view, std::string>>& rules,
                             const env::TlsOptions& tls) {
  const bool asks = tls.client_cert_auth || !tls.ca_file.empty();
  for (const auto& [flag, value] : rules) {
    if (!value.empty() && !asks) return FlagError(flag, "means nothing while nobody must show a certificate");
  }
  return Status::Ok();
}

Status SetCertificateRules(const ServeFlags& flags, ServeConfig* config) {
  config->etcd_tls.revoked_file = flags.client_crl_file;
  config->etcd_tls.allowed_host = flags.client_cert_allowed_hostname;
  config->peer_tls.revoked_file = flags.peer_crl_file;
  config->peer_tls.allowed_name = flags.peer_cert_allowed_cn;
  config->peer_tls.allowed_host = flags.peer_cert_allowed_hostname;
  if (!flags.peer_cert_allowed_cn.empty() && !flags.peer_cert_allowed_hostname.empty()) {
    return FlagError("peer-cert-allowed-cn", "say this or --peer-cert-allowed-hostname, not both");
  }
  RETURN_IF_ERROR(CheckCertificateRules({{"client-crl-file", flags.client_crl_file},
                                         {"client-cert-allowed-hostname", flags.client_cert_allowed_hostname}},
                                        config->etcd_tls));
  return CheckCertificateRules({{"peer-crl-file", flags.peer_crl_file},
                                {"peer-cert-allowed-cn", flags.peer_cert_allowed_cn},
                                {"peer-cert-allowed-hostname", flags.peer_cert_allowed_hostname}},
                               config->peer_tls);
}

Status SetPeerClientCertificate(const ServeFlags& flags, env::TlsOptions* tls) {
  if (flags.peer_client_cert_file.empty() != flags.peer_client_key_file.empty()) {
    return FlagError("peer-client-cert-file", "set both this and --peer-client-key-file, or neither");
  }
  if (!flags.peer_client_cert_file.empty() && tls->certificate_file.empty()) {
    return FlagError("peer-client-cert-file", "needs --peer-cert-file and --peer-key-file");
  }
  tls->dial_certificate_file = flags.peer_client_cert_file;
  tls->dial_key_file = flags.peer_client_key_file;
  return Status::Ok();
}

Status SetTls(const ServeFlags& flags, ServeConfig* config) {
  Result<env::TlsOptions> etcd =
      ParseTls("", flags.cert_file, flags.key_file, flags.trusted_ca_file, flags.client_cert_auth);
  if (!etcd.ok()) return etcd.status();
  config->etcd_tls = *std::move(etcd);
  config->etcd_tls.http = true;
  Result<env::TlsOptions> peer = ParseTls("peer-", flags.peer_cert_file, flags.peer_key_file,
                                          flags.peer_trusted_ca_file, flags.peer_client_cert_auth);
  if (!peer.ok()) return peer.status();
  config->peer_tls = *std::move(peer);
  RETURN_IF_ERROR(SetAutoTls("auto-tls", flags.auto_tls, &config->etcd_tls));
  RETURN_IF_ERROR(SetAutoTls("peer-auto-tls", flags.peer_auto_tls, &config->peer_tls));
  const Result<std::string> ciphers = env::ParseCipherSuites(NormalizeList(flags.cipher_suites));
  if (!ciphers.ok()) return FlagError("cipher-suites", ciphers.status().message());
  config->etcd_tls.ciphers = config->peer_tls.ciphers = *ciphers;
  const bool only_tls13 = flags.tls_min_version == "TLS1.3";
  if (!only_tls13 && flags.tls_min_version != "TLS1.2") return FlagError("tls-min-version", "say TLS1.2 or TLS1.3");
  config->etcd_tls.only_tls13 = config->peer_tls.only_tls13 = only_tls13;
  const bool only_tls12 = flags.tls_max_version == "TLS1.2";
  if (!only_tls12 && !flags.tls_max_version.empty() && flags.tls_max_version != "TLS1.3")
    return FlagError("tls-max-version", "must be TLS1.2 or TLS1.3");
  if (only_tls12 && only_tls13) return FlagError("tls-max-version", "must not be below --tls-min-version");
  config->etcd_tls.only_tls12 = config->peer_tls.only_tls12 = only_tls12;
  RETURN_IF_ERROR(SetPeerClientCertificate(flags, &config->peer_tls));
  return SetCertificateRules(flags, config);
}

// `flags` are as the user gave them, without the files of --tls-dir.
Status SetRequireAuth(const ServeFlags& flags, ServeConfig* config) {
  const Result<bool> required = SwitchOf("require-auth", flags.require_auth);
  if (!required.ok()) return required.status();
  const Result<bool> dns = SwitchOf("allow-anonymous-dns", flags.allow_anonymous_dns);
  if (!dns.ok()) return dns.status();
  config->require_auth = *required;
  config->anonymous_dns = *dns;
  config->tls_dir = flags.tls_dir;
  config->backup_secret_file = flags.backup_secret_file;
  ASSIGN_OR_RETURN(config->insecure, SwitchOf("insecure", flags.insecure));
  ASSIGN_OR_RETURN(const bool lists_keys, SwitchOf("listed-keys", flags.listed_keys));
  if (lists_keys) RETURN_IF_ERROR(RequireListedKeys(config));
  if (!*required) return Status::Ok();
  // A client without a certificate may connect and log in, unless one of etcd's flags demands a certificate.
  env::TlsOptions& tls = config->etcd_tls;
  if (!tls.client_cert_auth && flags.trusted_ca_file.empty()) tls.asks = env::TlsOptions::Asks::kPolitely;
  tls.client_cert_auth = true;
  return Status::Ok();
}

Result<std::vector<Member>> ParseInitialCluster(const ServeFlags& flags, const ServeConfig& config) {
  std::vector<Member> members;
  for (const std::string_view item : SplitList(flags.initial_cluster)) {
    const std::size_t equals = item.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return FlagError("initial-cluster", "\"" + std::string(item) + "\" is not NAME=HOST:PORT");
    }
    Member member;
    member.name = Trim(item.substr(0, equals));
    const Result<HostPort> peer = ParsePeerUrl("initial-cluster", item.substr(equals + 1), config);
    if (!peer.ok()) return peer.status();
    if (IsWildcard(peer->host)) return FlagError("initial-cluster", "nobody can reach the wildcard " + peer->host);
    member.peer = *peer;
    member.id = MakeReplicaId(member.name, member.peer, flags.cluster_token);
    for (const Member& other : members) {
      if (other.name == member.name) return FlagError("initial-cluster", "two members are called " + member.name);
      if (other.peer == member.peer) {
        return FlagError("initial-cluster", other.name + " and " + member.name + " have the same address");
      }
    }
    members.push_back(std::move(member));
  }
  std::sort(members.begin(), members.end(), [](const Member& a, const Member& b) { return a.id < b.id; });
  return members;
}

// Returns the value of a --listen-* flag, or nothing if that value is "none".
std::string UnlessClosed(const std::string& addresses) {
  return Trim(addresses) == kNoPort ? std::string() : addresses;
}

// As in etcd, "*" anywhere in the list allows everything.
std::set<std::string> AllowListOf(std::string_view list) {
  const auto items = SplitList(list);
  std::set<std::string> allowed(items.begin(), items.end());
  if (allowed.contains("*")) allowed.clear();
  return allowed;
}

Status SetHttpAccess(const ServeFlags& flags, ServeConfig* config) {
  const Result<bool> gateway = SwitchOf("enable-grpc-gateway", flags.enable_grpc_gateway);
  if (!gateway.ok()) return gateway.status();
  const Result<bool> insecure = SwitchOf("insecure-admin-gateway", flags.insecure_admin_gateway);
  if (!insecure.ok()) return insecure.status();
  const std::vector<std::string_view> origins = SplitList(flags.cors);
  config->http = {{origins.begin(), origins.end()},
                  AllowListOf(flags.host_whitelist),
                  *gateway || flags.enable_grpc_gateway.empty(),
                  *insecure};
  if (*insecure && !config->http.gateway) {
    return FlagError("insecure-admin-gateway", "contradicts --enable-grpc-gateway=false");
  }
  return Status::Ok();
}

Status SetZooKeeper(const ServeFlags& flags, zookeeper::Properties properties, ServeConfig* config) {
  if (flags.listen_zookeeper.empty() && flags.zookeeper.empty() && flags.zoo_cfg.empty()) return Status::Ok();
  std::vector<HostPort> listen;
  for (const std::string_view text : SplitList(flags.listen_zookeeper)) {
    const Result<HostPort> address = ParseAddress(text);
    if (!address.ok()) return FlagError("listen-zookeeper", address.status().message());
    listen.push_back(*address);
  }
  constexpr std::string_view kRevocationList = "ssl.revocationList.location";
  if (!flags.client_crl_file.empty() && !properties.all().contains(kRevocationList))
    properties.Set(kRevocationList, flags.client_crl_file, "--client-crl-file");
  Result<zookeeper::Settings> settings = zookeeper::ReadSettings(std::move(listen), std::move(properties));
  if (!settings.ok()) return settings.status();
  config->ignored_settings = settings->ensemble.ignored_settings;
  config->zookeeper = std::make_shared<const zookeeper::Settings>(*std::move(settings));
  return Status::Ok();
}

Status SetConsul(const ServeFlags& flags, ServeConfig* config) {
  Result<std::vector<ClientAddress>> listen =
      ParseClientUrls("listen-consul", flags.listen_consul, config->etcd_tls, true);
  if (!listen.ok()) return listen.status();
  Result<consul::Settings> settings = consul::ReadSettings(flags, *std::move(listen));
  if (!settings.ok()) return settings.status();
  config->consul = std::make_shared<const consul::Settings>(*std::move(settings));
  return Status::Ok();
}

Status SetListeners(const ServeFlags& flags, ServeConfig* config) {
  RETURN_IF_ERROR(SetConsul(flags, config));
  const std::string admin_flag = UnlessClosed(flags.listen_admin);
  const bool none_named = flags.listen_etcd.empty() && admin_flag.empty() && flags.zoo_cfg.empty();
  const bool mixed = flags.listen_etcd.find("https://") != std::string::npos;
  const bool default_etcd = none_named && config->role != coord::NodeRole::kTieBreaker;
  Result<std::vector<ClientAddress>> etcd =
      ParseClientUrls("listen-etcd", default_etcd ? kDefaultEtcd : UnlessClosed(DropSpaceAddresses(flags.listen_etcd)),
                      config->etcd_tls, mixed);
  if (!etcd.ok()) return etcd.status();
  config->listen_etcd = *std::move(etcd);
  const std::string_view admin = none_named && flags.listen_admin.empty() ? kDefaultAdmin : admin_flag;
  if (admin.empty()) return Status::Ok();
  const Result<HostPort> parsed = ParseAddress(admin);
  if (!parsed.ok()) return FlagError("listen-admin", parsed.status().message());
  config->listen_admin = *parsed;
  return Status::Ok();
}

Status SetSpaceAddresses(const ServeFlags& flags, ServeConfig* config) {
  using enum coord::SpacePort::Wire;
  for (const auto& [flag, list, wire] :
       {std::tuple("listen-etcd", flags.listen_etcd, kEtcd),
        std::tuple("listen-zookeeper", flags.listen_zookeeper, kZooKeeper),
        std::tuple("listen-consul", flags.listen_consul, kConsul), std::tuple("listen-dns", flags.listen_dns, kDns)}) {
    const env::TlsOptions tls = wire == kEtcd || wire == kConsul ? config->etcd_tls : env::TlsOptions();
    for (const std::string_view item : SplitList(list)) {
      const auto [text, space] = SplitAddressAndSpace(item);
      if (space.empty()) continue;
      if (space.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string_view::npos) {
        return FlagError(flag, std::string(item) + ": a space's name has small letters, digits and dashes");
      }
      if (space == coord::kDefaultSpace && wire != kEtcd) return FlagError(flag, "leave =default out");
      const bool mixed = wire == kConsul || list.find("https://") != std::string::npos;
      const Result<std::vector<ClientAddress>> parsed = ParseClientUrls(flag, text, tls, mixed);
      if (!parsed.ok()) return parsed.status();
      if (parsed->empty()) return FlagError(flag, std::string(item) + " is not HOST:PORT=SPACE");
      ClientAddress address = parsed->front();
      if (wire == kZooKeeper && config->require_auth)
        address.tls = config->zookeeper && config->zookeeper->auth.listen_secure;
      config->listen_spaces.push_back({std::string(space), wire, std::move(address)});
    }
  }
  return SetSpaceDomains(flags, config);
}

// What the members' list says of this one. By itself only what other machines can reach too, if there is any.
Status SetAdvertised(const ServeFlags& flags, ServeConfig* config) {
  const bool mixed = std::any_of(config->listen_etcd.begin(), config->listen_etcd.end(),
                                 [](const ClientAddress& address) { return !address.tls && !IsSocketFile(address); });
  Result<std::vector<ClientAddress>> named =
      ParseClientUrls("advertise-etcd", flags.advertise_etcd, config->etcd_tls, mixed);
  if (!named.ok()) return named.status();
  std::vector<ClientAddress> advertised = named->empty() ? config->listen_etcd : *std::move(named);
  if (flags.advertise_etcd.empty() && !std::all_of(advertised.begin(), advertised.end(), IsSocketFile)) {
    std::erase_if(advertised, IsSocketFile);
  }
  for (const ClientAddress& address : advertised) {
    if (IsWildcard(address.host_port.host)) {
      return FlagError("advertise-etcd", !flags.advertise_etcd.empty()
                                             ? "nobody can reach the wildcard " + address.host_port.host
                                             : "needed, because --listen-etcd is the wildcard " +
                                                   address.host_port.host +
                                                   ": say the HOST:PORT that clients reach this member at");
    }
    config->advertise_etcd.push_back(address.ToUrl());
  }
  return Status::Ok();
}

std::string InUnits(std::uint64_t bytes) {
  constexpr std::array<std::string_view, 6> kUnits{"", "KiB", "MiB", "GiB", "TiB", "PiB"};
  std::size_t unit = 0;
  for (; bytes != 0 && bytes % 1024 == 0 && unit + 1 < kUnits.size(); ++unit) bytes /= 1024;
  return std::to_string(bytes).append(kUnits[unit]);
}

// What it says, within its bounds.
Result<std::uint64_t> SizeOf(std::string_view flag, const std::string& text, std::uint64_t from, std::uint64_t to) {
  Result<std::uint64_t> bytes = ParseBytes(text);
  if (!bytes.ok()) return FlagError(flag, bytes.status().message());
  if (*bytes < from) return FlagError(flag, "at least " + InUnits(from));
  if (*bytes > to) return FlagError(flag, "at most " + InUnits(to));
  return bytes;
}

Result<std::uint64_t> TimeOf(std::string_view flag, const std::string& text, std::uint64_t bare_unit_ns = 0) {
  Result<std::uint64_t> time = ParseDuration(text, bare_unit_ns);
  if (!time.ok()) return FlagError(flag, time.status().message());
  return *time <= kTimeMax ? time : FlagError(flag, "at most ten years");
}

Result<std::int64_t> ParseQuota(std::string_view text) {
  if (text.empty()) return kDefaultQuotaBytes;
  const bool negative = text.starts_with('-');  // as etcd: no limit
  if (negative) text.remove_prefix(1);
  const Result<std::uint64_t> bytes = SizeOf("quota-backend-bytes", std::string(text), 0, INT64_MAX);
  if (!bytes.ok()) return bytes.status();
  if (*bytes == 0) return kDefaultQuotaBytes;  // as etcd
  return negative ? 0 : static_cast<std::int64_t>(*bytes);
}

// "n1=HOST:PORT,n2=HOST:PORT" or the addresses alone; this member itself may be among them. What is missing matters
// only to a member without data: who restarts may leave the flags as they are. AskToJoin says it.
Status SetJoin(const ServeFlags& flags, ServeConfig* config) {
  config->join.emplace();
  std::string advertised = flags.advertise_peer;
  for (const std::string_view item : SplitList(flags.initial_cluster)) {
    const std::size_t equals = item.find('=');
    const std::string_view address = equals == std::string_view::npos ? item : item.substr(equals + 1);
    if (equals != std::string_view::npos && Trim(item.substr(0, equals)) == flags.name) {
      if (advertised.empty()) advertised = address;
      continue;
    }
    const Result<HostPort> peer = ParsePeerUrl("initial-cluster", address, *config);
    if (!peer.ok()) return peer.status();
    config->join->push_back(*peer);
    if (equals != std::string_view::npos)
      config->flag_members.push_back({{}, std::string(Trim(item.substr(0, equals))), *peer});
  }
  if (advertised.empty()) advertised = flags.listen_peer;
  if (advertised.empty()) return Status::Ok();
  const Result<HostPort> peer = ParsePeerUrl("advertise-peer", advertised, *config);
  if (!peer.ok()) return peer.status();
  if (IsWildcard(peer->host)) return FlagError("advertise-peer", "nobody can reach the wildcard " + peer->host);
  config->advertise_peer = config->listen_peer = *peer;
  config->advertise_peer_explicit = !flags.advertise_peer.empty() && peer->port != 0;
  if (flags.listen_peer.empty()) return Status::Ok();
  const Result<HostPort> listen = ParsePeerUrl("listen-peer", flags.listen_peer, *config);
  if (!listen.ok()) return listen.status();
  config->listen_peer = *listen;
  config->listen_peer_explicit = true;
  return Status::Ok();
}

Status SetMembers(const ServeFlags& flags, ServeConfig* config) {
  if (flags.initial_cluster.empty()) {
    const std::string_view advertised = flags.advertise_peer.empty() ? kDefaultPeer : flags.advertise_peer;
    const Result<HostPort> peer = ParsePeerUrl("advertise-peer", advertised, *config);
    if (!peer.ok()) return peer.status();
    config->members = {{MakeReplicaId(flags.name, *peer, flags.cluster_token), flags.name, *peer}};
  } else {
    Result<std::vector<Member>> members = ParseInitialCluster(flags, *config);
    if (!members.ok()) return members.status();
    config->flag_members = config->members = *std::move(members);
  }
  SetIdentities(config);
  // Without itself among them: CheckSelf() says so to a member without data.
  for (const Member& member : config->members) {
    if (member.id == config->self) config->advertise_peer = member.peer;
  }
  if (!flags.advertise_peer.empty()) {
    const Result<HostPort> peer = ParsePeerUrl("advertise-peer", flags.advertise_peer, *config);
    if (!peer.ok()) return peer.status();
    config->advertise_peer_explicit = !IsWildcard(peer->host) && peer->port != 0;
    if (config->advertise_peer_explicit) config->advertise_peer = *peer;
  }
  if (flags.listen_peer.empty()) {
    if (config->members.size() > 1) config->listen_peer = config->advertise_peer;
    return Status::Ok();
  }
  const Result<HostPort> listen = ParsePeerUrl("listen-peer", flags.listen_peer, *config);
  if (!listen.ok()) return listen.status();
  config->listen_peer = *listen;
  config->listen_peer_explicit = true;
  return Status::Ok();
}

Status SetLimits(const ServeFlags& flags, ServeConfig* config) {
  const Result<std::uint64_t> memory = !flags.memory.empty() ? SizeOf("memory", flags.memory, kMemoryMin, kSizeMax)
                                       : config->role == coord::NodeRole::kTieBreaker ? kMemoryMin
                                                                                      : kDefaultMemory;
  if (!memory.ok()) return memory.status();
  config->memory_bytes = *memory;
  ASSIGN_OR_RETURN(config->memory_guard, SwitchOf("memory-guard", flags.memory_guard));
  if (!flags.snapshot_rate.empty()) {
    const Result<std::uint64_t> rate = SizeOf("snapshot-rate", flags.snapshot_rate, 0, kRateMax);
    if (!rate.ok()) return rate.status();
    config->snapshot_rate_bytes = *rate;
  }
  if (!flags.log_retention.empty()) {
    const Result<std::uint64_t> retention = TimeOf("log-retention", flags.log_retention);
    if (!retention.ok()) return retention.status();
    config->log_retention_ns = *retention;
  }
  if (!flags.log_keep.empty()) {
    const Result<std::uint64_t> keep = SizeOf("log-keep", flags.log_keep, kLogKeepMin, kSizeMax);
    if (!keep.ok()) return keep.status();
    config->log_keep_bytes = *keep;
  }
  return Status::Ok();
}

Result<int> ParseNumber(std::string_view flag, const std::string& text, int from, int to) {
  int number = 0;
  const std::string_view digits = Trim(text);
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error == std::errc() && end == digits.data() + digits.size() && number >= from && number <= to) return number;
  return FlagError(flag, "\"" + text + "\" is not a number from " + std::to_string(from) + " to " + std::to_string(to));
}

// What is above this build's own is a later build's to use.
Status SetFeatureLevel(const ServeFlags& flags, ServeConfig* config) {
  if (flags.feature_level_max.empty()) return Status::Ok();
  const Result<int> level =
      ParseNumber("feature-level-max", flags.feature_level_max, coord::kFeatureLevelMin, INT32_MAX);
  if (!level.ok()) return level.status();
  if (*level < static_cast<int>(coord::kFeatureLevelFloor)) {
    return FlagError(
        "feature-level-max",
        "this version needs feature level " + std::to_string(coord::kFeatureLevelFloor) +
            " or higher. Upgrade all members to version 0.9.0 first, and then remove or raise this setting");
  }
  config->feature_level_max = std::min(config->feature_level_max, static_cast<std::uint32_t>(*level));
  return Status::Ok();
}

Status SetReactors(const ServeFlags& flags, ServeConfig* config) {
  constexpr int kReactorsMax = 64;
  const Result<int> kept = ParseNumber("home-connections", flags.main_thread_connections, 0, INT32_MAX);
  if (!kept.ok()) return kept.status();
  config->main_thread_connections = static_cast<std::size_t>(*kept);
  if (flags.reactors.empty()) return Status::Ok();
  const Result<int> reactors = ParseNumber("reactors", flags.reactors, 0, kReactorsMax);
  if (!reactors.ok()) return reactors.status();
  config->worker_threads = static_cast<std::size_t>(*reactors);
  return Status::Ok();
}

Status SetRequestLimits(const ServeFlags& flags, ServeConfig* config) {
  RETURN_IF_ERROR(SetReactors(flags, config));
  const Result<std::uint64_t> bytes =
      SizeOf("max-request-bytes", flags.max_request_bytes, kRequestBytesMin, kRequestBytesMax);
  if (!bytes.ok()) return bytes.status();
  config->max_request_bytes = *bytes;
  const Result<int> operations = ParseNumber("max-txn-ops", flags.max_txn_ops, 1, kTxnOperationsMax);
  if (!operations.ok()) return operations.status();
  config->max_txn_operations = static_cast<std::size_t>(*operations);
  const Result<int> streams = ParseNumber("max-concurrent-streams", flags.max_concurrent_streams, 1, INT32_MAX);
  if (!streams.ok()) return streams.status();
  config->max_streams = static_cast<std::uint32_t>(*streams);
  const Result<std::uint64_t> interval = TimeOf("watch-progress-notify-interval", flags.watch_progress_interval);
  if (!interval.ok()) return interval.status();
  config->watch_progress_interval_ns = *interval;
  const Result<host::CompactionPolicy> compaction =
      ParseCompactionPolicy(flags.auto_compaction_mode, flags.auto_compaction_retention);
  if (!compaction.ok()) return compaction.status();
  config->auto_compaction = *compaction;
  return Status::Ok();
}

Status SetClientHandling(const ServeFlags& flags, ServeConfig* config) {
  const Result<std::uint64_t> drain = TimeOf("drain-timeout", flags.drain_timeout);
  if (!drain.ok()) return drain.status();
  config->drain_timeout_ns = *drain;
  const Result<std::uint64_t> ping = TimeOf("grpc-keepalive-min-time", flags.grpc_keepalive_min_time);
  if (!ping.ok()) return ping.status();
  config->ping_min_interval_ns = *ping;
  unsigned minor_number = 0, patch_number = 0;
  std::sscanf(flags.etcd_version.c_str(), "3.%3u.%3u", &minor_number, &patch_number);
  config->etcd_version = "3." + std::to_string(minor_number) + "." + std::to_string(patch_number);
  if (config->etcd_version == flags.etcd_version) return Status::Ok();
  return FlagError("etcd-version", "\"" + flags.etcd_version + "\" is not a version like " + std::string(kEtcdVersion));
}

Status SetBackups(const ServeFlags& flags, ServeConfig* config) {
  constexpr int kBackupsMax = 1'000'000;
  constexpr std::uint64_t kIntervalMaxNs = 366 * 24 * kHour;
  ASSIGN_OR_RETURN(const std::uint64_t interval_ns, TimeOf("backup-every", flags.backup_every));
  if (interval_ns < kSecond || interval_ns > kIntervalMaxNs)
    return FlagError("backup-every", "from a second to a year");
  ASSIGN_OR_RETURN(const int keep_count, ParseNumber("backup-keep", flags.backup_keep, 1, kBackupsMax));
  ASSIGN_OR_RETURN(const std::uint64_t bytes_max, SizeOf("backup-size", flags.backup_size, 1, kSizeMax));
  config->backups = {flags.backup_dir, interval_ns / kSecond, static_cast<std::uint64_t>(keep_count), bytes_max};
  return Status::Ok();
}

Status SetMembershipRules(const ServeFlags& flags, ServeConfig* config) {
  const Result<int> learners = ParseNumber("max-learners", flags.max_learners, 0, INT32_MAX);
  if (!learners.ok()) return learners.status();
  config->max_learners = static_cast<std::size_t>(*learners);
  const Result<bool> strict = SwitchOf("strict-reconfig-check", flags.strict_reconfig_check);
  if (!strict.ok()) return strict.status();
  config->strict_reconfig_check = *strict;
  return Status::Ok();
}

Status SetAuth(const ServeFlags& flags, ServeConfig* config) {
  const Result<std::uint64_t> ttl = TimeOf("auth-token-ttl", flags.auth_token_ttl, kSecond);
  if (!ttl.ok()) return ttl.status();
  if (*ttl < kSecond || *ttl > kTokenTtlMax) return FlagError("auth-token-ttl", "from a second to a year");
  config->auth_token_ttl_ms = *ttl / 1'000'000;
  const Result<int> cost = ParseNumber("bcrypt-cost", flags.bcrypt_cost, kBcryptCostMin, kBcryptCostMax);
  if (!cost.ok()) return cost.status();
  config->bcrypt_cost = *cost;
  config->auth_token = NormalizeList(flags.auth_token);
  return Status::Ok();
}

std::string InMs(std::uint64_t ns) {
  return std::to_string(ns / kMillisecond) + "ms";
}

// Of the two, the one that is not given goes with the one that is.
Status SetDiskStallTimeout(const ServeFlags& flags, ServeConfig* config) {
  constexpr std::uint64_t kStallMinNs = 200 * kMillisecond;  // The disk is sampled every 100 ms.
  constexpr std::uint64_t kStallMaxNs = 720 * kHour;
  const Result<std::uint64_t> stall = TimeOf("disk-stall-timeout", flags.disk_stall_timeout);
  if (!stall.ok()) return stall.status();
  if (*stall < kStallMinNs || *stall > kStallMaxNs) return FlagError("disk-stall-timeout", "from 200ms to 720h");
  config->disk_stall_ns = *stall;
  return Status::Ok();
}

Status SetTiming(const ServeFlags& flags, ServeConfig* config) {
  if (!flags.heartbeat_interval.empty()) {
    const Result<std::uint64_t> heartbeat = TimeOf("heartbeat-interval", flags.heartbeat_interval, kMillisecond);
    if (!heartbeat.ok()) return heartbeat.status();
    if (*heartbeat < kHeartbeatMin) return FlagError("heartbeat-interval", "at least " + InMs(kHeartbeatMin));
    config->heartbeat_ns = *heartbeat;
    config->election_ns = std::max(kDefaultElectionNs, *heartbeat * (kHeartbeatsOfElection + 1));
  }
  if (!flags.election_timeout.empty()) {
    const Result<std::uint64_t> election = TimeOf("election-timeout", flags.election_timeout, kMillisecond);
    if (!election.ok()) return election.status();
    if (*election < kHeartbeatsOfElection * kHeartbeatMin) {
      return FlagError("election-timeout", "at least " + InMs(kHeartbeatsOfElection * kHeartbeatMin));
    }
    config->election_ns = *election;
    if (flags.heartbeat_interval.empty()) {
      config->heartbeat_ns = std::clamp(*election / (kHeartbeatsOfElection + 1), kHeartbeatMin, kDefaultHeartbeatNs);
    }
  }
  if (config->election_ns > kElectionMax) return FlagError("election-timeout", "at most " + InMs(kElectionMax));
  if (config->election_ns < kHeartbeatsOfElection * config->heartbeat_ns) {
    return FlagError("election-timeout", InMs(config->election_ns) + " is less than " +
                                             std::to_string(kHeartbeatsOfElection) + " times --heartbeat-interval (" +
                                             InMs(config->heartbeat_ns) + "): members would take a leader for dead");
  }
  return Status::Ok();
}

// Names as etcd has them; what it calls worse than an error is one.
Result<LogLevel> ParseLogLevel(std::string_view text) {
  constexpr std::array<std::pair<std::string_view, LogLevel>, 8> kLevels{{{"debug", LogLevel::kDebug},
                                                                          {"info", LogLevel::kInfo},
                                                                          {"warn", LogLevel::kWarn},
                                                                          {"warning", LogLevel::kWarn},
                                                                          {"error", LogLevel::kError},
                                                                          {"dpanic", LogLevel::kError},
                                                                          {"panic", LogLevel::kError},
                                                                          {"fatal", LogLevel::kError}}};
  std::string name(Trim(text));
  for (char& c : name) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  for (const auto& [known, level] : kLevels) {
    if (known == name) return level;
  }
  return FlagError("log-level", "\"" + name + "\" is not one of debug, info, warn and error");
}

Status SetJournal(const ServeFlags& flags, zookeeper::Properties& properties, ServeConfig* config) {
  constexpr std::uint64_t kJournalBytesMin = 1 << 20;
  bool audit = false;
  properties.TakeBool("audit.enable", &audit);
  std::string level = flags.journal;
  if (level.empty()) level = audit ? "all" : "deletions";
  if (level != "deletions" && level != "all" && level != "off")
    return FlagError("journal", "\"" + level + "\" is not one of deletions, all and off");
  if (audit && level != "all") return FlagError("journal", "must be all, because ZooKeeper's audit.enable is set");
  ASSIGN_OR_RETURN(config->journal_bytes, SizeOf("journal-size", flags.journal_size, kJournalBytesMin, kSizeMax));
  ASSIGN_OR_RETURN(config->journal_retention_ns, TimeOf("journal-retention", flags.journal_retention));
  if (config->journal_retention_ns < kSecond) return FlagError("journal-retention", "must be at least 1s");
  const std::vector<std::string_view> excluded = SplitList(flags.journal_exclude);
  if (level != "off") config->journal = {level == "all", {excluded.begin(), excluded.end()}};
  return Status::Ok();
}

Status SetLog(const ServeFlags& flags, ServeConfig* config) {
  const Result<LogLevel> level = ParseLogLevel(flags.log_level);
  if (!level.ok()) return level.status();
  config->log.level = *level;
  ASSIGN_OR_RETURN(config->slow_request_ns,
                   TimeOf("warning-unary-request-duration", flags.warning_unary_request_duration));
  ASSIGN_OR_RETURN(config->slow_apply_ns, TimeOf("warning-apply-duration", flags.warning_apply_duration));
  // As in etcd, zero selects the default.
  if (config->slow_request_ns == 0)
    config->slow_request_ns = *ParseDuration(ServeFlags().warning_unary_request_duration);
  config->log.outputs.clear();
  for (const std::string_view output : SplitList(flags.log_outputs)) {
    config->log.outputs.emplace_back(output == "default" ? "stderr" : output);
  }
  if (config->log.outputs.empty()) return FlagError("log-outputs", "say stderr, stdout, systemd/journal or a file");
  const std::string_view logger = Trim(flags.logger);
  if (logger == "zap") {
    config->log.json = true;
  } else if (logger != "text" && logger != "capnslog") {
    return FlagError("logger", "\"" + std::string(logger) + "\" is neither text nor zap");
  }
  return Status::Ok();
}

}  // namespace

std::string ClientAddress::ToUrl() const {
  return (IsSocketFile(*this) ? "" : tls ? "https://" : "http://") + host_port.ToString();
}

bool IsWildcard(const std::string& host) {
  return host == "0.0.0.0" || host == "::" || host == "*";
}

HostPort ZooKeeperBindAddress(const ServeConfig& config, const HostPort& address) {
  const bool serves_both = !config.zoo_cfg.empty() && !zookeeper::PrefersIpv4Stack();
  return {serves_both ? env::WithBothFamilies(address.host) : address.host, address.port};
}

bool RequiresCertificate(const env::TlsOptions& tls) {
  if (tls.current_context) return RequiresCertificate(tls.Current());
  if (tls.accepts_plaintext) return false;
  return (tls.client_cert_auth || !tls.ca_file.empty()) && tls.asks == env::TlsOptions::Asks::kInsists;
}

std::string PeerUrl(const ServeConfig& config, const HostPort& peer) {
  return (config.peer_tls.enabled() && !config.peer_tls.dials_plaintext ? "https://" : "http://") + peer.ToString();
}

std::string DescribePorts(const ServeConfig& config) {
  const auto closed = [](std::string_view what, std::string_view flag, std::string_view address) {
    return std::string("; no ").append(what).append(": --").append(flag).append(" ").append(address).append(
        " opens one");
  };
  std::string open;
  std::string shut;
  for (const ClientAddress& address : config.listen_etcd) open += ", etcd on " + address.host_port.ToString();
  for (const ClientAddress& address : config.listen_metrics) open += ", metrics on " + address.host_port.ToString();
  if (config.zookeeper) {
    for (const HostPort& address : config.zookeeper->listen) open += ", ZooKeeper on " + address.ToString();
    if (const auto& at = config.zookeeper->auth.listen_secure) open += ", ZooKeeper with TLS on " + at->ToString();
  }
  if (config.consul) {
    for (const ClientAddress& address : config.consul->listen) open += ", Consul on " + address.host_port.ToString();
    for (const HostPort& address : config.consul->listen_dns) open += ", DNS on " + address.ToString();
  }
  if (config.listen_etcd.empty() && config.listen_spaces.empty())
    shut += closed("port for clients", "listen-etcd", kDefaultEtcd);
  config.listen_admin.port != 0 ? open += ", admin on " + config.listen_admin.ToString()
                                : shut += closed("admin port", "listen-admin", kDefaultAdmin);
  config.listen_peer.port != 0 ? open += ", peers on " + config.listen_peer.ToString()
                               : shut += "; no port for other members while there are none";
  const bool uses_consul_flags = config.consul != nullptr && config.consul->filter;
  return config.uses_etcd_flags || uses_consul_flags ? open : open + shut;
}

ReplicaId MakeReplicaId(std::string_view name, const HostPort& peer, std::string_view token) {
  Writer w;
  w.PutBytes("quorate member");
  w.PutBytes(name);
  w.PutBytes(peer.ToString());
  w.PutBytes(token);
  return ReplicaId(Hash63(w.str()));
}

ClusterId MakeClusterId(const std::vector<Member>& members, std::string_view token) {
  Writer w;
  w.PutBytes("quorate cluster");
  for (const Member& member : members) w.PutId(member.id);
  w.PutBytes(token);
  return ClusterId(Hash63(w.str()));
}

void SetIdentities(ServeConfig* config) {
  config->cluster = MakeClusterId(config->members, config->token);
  config->initial_voters.clear();
  for (const Member& member : config->members) {
    config->initial_voters.push_back(member.id);
    if (member.name == config->name) config->self = member.id;
  }
}

Status CheckSelf(const ServeConfig& config) {
  if (config.self) return Status::Ok();
  return FlagError("initial-cluster", "has no member called " + config.name + " (--name)");
}

namespace {

// With what a zoo.cfg adds to the flags.
Result<ServeConfig> ValidateWhole(const ServeFlags& flags, zookeeper::Properties properties) {
  ServeConfig config;
  if (flags.name.empty()) return FlagError("name", "must not be empty");
  if (flags.data_dir.empty()) return FlagError("data-dir", "must not be empty");
  config.name = flags.name;
  config.data_dir = flags.data_dir;
  config.wal_dir = flags.wal_dir;
  config.token = flags.cluster_token;
  config.flag_token = flags.cluster_token;
  config.databases = flags.databases;
  const Result<consensus::Protocol> protocol = consensus::ParseProtocol(flags.protocol);
  if (!protocol.ok()) return FlagError("protocol", protocol.status().message());
  config.protocol = *protocol;
  RETURN_IF_ERROR(SetSiteSettings(flags, &config));
  RETURN_IF_ERROR(SetTls(flags, &config));
  RETURN_IF_ERROR(SetJournal(flags, properties, &config));
  RETURN_IF_ERROR(SetZooKeeper(flags, std::move(properties), &config));
  if (config.zookeeper) RETURN_IF_ERROR(SetQuorumTls(config.zookeeper->auth, &config.peer_tls));
  const Result<std::int64_t> quota = ParseQuota(flags.quota_backend_bytes);
  if (!quota.ok()) return quota.status();
  config.quota_bytes = *quota;
  const std::string& state = flags.initial_cluster_state;
  if (!state.empty() && state != "new" && state != "existing") {
    return FlagError("initial-cluster-state", "\"" + state + "\" is neither new nor existing");
  }
  const Result<bool> joins = SwitchOf("join", flags.join);
  if (!joins.ok()) return joins.status();
  RETURN_IF_ERROR(*joins || state == "existing" ? SetJoin(flags, &config) : SetMembers(flags, &config));
  RETURN_IF_ERROR(SetListeners(flags, &config));
  RETURN_IF_ERROR(SetHttpAccess(flags, &config));
  RETURN_IF_ERROR(SetAdvertised(flags, &config));
  RETURN_IF_ERROR(SetLimits(flags, &config));
  RETURN_IF_ERROR(SetFeatureLevel(flags, &config));
  RETURN_IF_ERROR(SetRequestLimits(flags, &config));
  RETURN_IF_ERROR(SetClientHandling(flags, &config));
  RETURN_IF_ERROR(SetBackups(flags, &config));
  RETURN_IF_ERROR(SetMembershipRules(flags, &config));
  RETURN_IF_ERROR(SetAuth(flags, &config));
  RETURN_IF_ERROR(SetTiming(flags, &config));
  RETURN_IF_ERROR(SetDiskStallTimeout(flags, &config));
  RETURN_IF_ERROR(SetLog(flags, &config));
  return config;
}

}  // namespace

Result<ServeConfig> Validate(const ServeFlags& flags) {
  ServeFlags whole = flags;
  for (std::string* list : {&whole.listen_zookeeper, &whole.listen_consul, &whole.listen_dns}) {
    *list = DropSpaceAddresses(*list);
  }
  Result<zookeeper::Properties> properties = zookeeper::LoadProperties(&whole);
  if (!properties.ok()) return properties.status();
  // This comes after zoo.cfg has filled in its clientPort, so that "none" overrides the file.
  for (std::string* list : {&whole.listen_zookeeper, &whole.listen_consul, &whole.listen_dns}) {
    *list = UnlessClosed(*list);
  }
  ApplyTlsDir(&whole, &*properties);
  Result<ServeConfig> config = ValidateWhole(whole, *std::move(properties));
  if (!config.ok()) return config;
  if (!flags.zoo_cfg.empty() && flags.initial_cluster.empty()) {
    zookeeper::Settings settings = *config->zookeeper;
    settings.ensemble.defines_members = true;
    config->zookeeper = std::make_shared<const zookeeper::Settings>(std::move(settings));
  }
  config->zoo_cfg = flags.zoo_cfg;
  RETURN_IF_ERROR(SetRequireAuth(flags, &*config));
  RETURN_IF_ERROR(SetSpaceAddresses(flags, &*config));
  RETURN_IF_ERROR(CheckRequireAuth(*config));
  return config;
}

}  // namespace quorate::server
