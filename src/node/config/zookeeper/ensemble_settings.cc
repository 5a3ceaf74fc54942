#include "node/config/zookeeper/ensemble_settings.h"

#include <strings.h>

#include <array>

namespace quorate::server::zookeeper {
namespace {

struct Protection {
  std::string_view key;
  const char* harmless;  // the value with which it asks for nothing
};
// A key that ends in a dot stands for all that begin so.
constexpr auto kProtections = std::to_array<Protection>({
    {"admin.forceHttps", "false"},
    {"admin.needClientAuth", "false"},
    {"audit.enable", "false"},
    {"authProvider.", ""},
    {"client.portUnification", "false"},
    {"DigestAuthenticationProvider.digestAlg", "SHA1"},
    {"DigestAuthenticationProvider.enabled", "true"},
    {"enforce.auth.enabled", "false"},
    {"ensembleAuthName", ""},
    {"metricsProvider.httpsPort", ""},
    {"metricsProvider.ssl.", ""},
    {"oraclePath", ""},
    {"quorum.auth.learnerRequireSasl", "false"},
    {"quorum.auth.serverRequireSasl", "false"},
    {"secureClientPort", "0"},
    {"sessionRequireClientSASLAuth", "false"},
    {"ssl.authProvider", "x509"},
    {"ssl.crl", "false"},
    {"ssl.ocsp", "false"},
    {"ssl.quorum.crl", "false"},
    {"ssl.quorum.ocsp", "false"},
    {"sslQuorum", "false"},
});

const Protection* ProtectionOf(std::string_view key) {
  for (const Protection& protection : kProtections) {
    if (protection.key.ends_with('.') ? key.starts_with(protection.key) : key == protection.key) return &protection;
  }
  return nullptr;
}

}  // namespace

env::HostPort EnsembleSettings::PeerOf(const ServerLine& line) const {
  const std::uint64_t port = line.quorum.port + peer_port_offset;
  return {line.quorum.host, static_cast<std::uint16_t>(port > UINT16_MAX ? 0 : port)};
}

EnsembleSettings ReadEnsemble(Properties& given) {
  EnsembleSettings settings;
  given.TakeBool("reconfigEnabled", &settings.reconfig_enabled);
  given.TakeBool("standaloneEnabled", &settings.standalone_enabled);
  given.TakeNumber("peerPortOffset", 0, UINT16_MAX, &settings.peer_port_offset);
  if (const std::optional<std::string> myid = given.Take("myid")) {
    settings.myid = ParseServerId(*myid);
    if (!settings.myid) given.Refuse("myid", "\"" + *myid + "\" is no number");
  }
  settings.servers = TakeServerLines(given);
  std::size_t observers = 0;
  for (const auto& [id, line] : settings.servers) {
    const std::string key = "server." + std::to_string(id);
    if (settings.PeerOf(line).port == 0) given.Refuse(key, "with peerPortOffset its port is above 65535");
    if (!line.observer) continue;
    if (++observers > kObserversMax) given.Refuse(key, "a cluster has at most 32 observers, or servers of weight 0");
    if (observers == settings.servers.size()) given.Refuse(key, "an observer needs servers that vote");
  }
  return settings;
}

void PassOverTheRest(Properties& given, EnsembleSettings* settings) {
  for (const auto& [key, value] : given.all()) {
    const Protection* const protection = ProtectionOf(key);
    if (value.consumed || (value.origin == kTypedOrigin && protection == nullptr)) continue;
    if (protection != nullptr && ::strcasecmp(value.text.c_str(), protection->harmless) != 0) {
      given.Refuse(key, "Quorate does not have this protection; remove the key to run without it");
    }
    given.Take(key);
    settings->passed_over.append(settings->passed_over.empty() ? "" : ", ").append(key);
  }
}

}  // namespace quorate::server::zookeeper
