#include "node/config/zookeeper/ensemble_settings.h"

#include <strings.h>

#include <array>
#include <fstream>

namespace quorate::server::zookeeper {
namespace {

struct SecurityKey {
  std::string_view key;
  const char* inactive_value;  // The value that requests no unsupported protection.
};
// A key that ends in a dot matches all keys with that prefix.
constexpr auto kSecurityKeys = std::to_array<SecurityKey>({
    {"admin.forceHttps", "false"},
    {"admin.needClientAuth", "false"},
    {"authProvider.", ""},
    {"client.portUnification", "false"},
    {"DigestAuthenticationProvider.digestAlg", "SHA1"},
    {"DigestAuthenticationProvider.enabled", "true"},
    {"enforce.auth.enabled", "false"},
    {"ensembleAuthName", ""},
    {"metricsProvider.httpsPort", ""},
    {"metricsProvider.ssl.", ""},
    {"oraclePath", ""},
    {"secureClientPort", "0"},
    {"sessionRequireClientSASLAuth", "false"},
    {"ssl.authProvider", "x509"},
    {"ssl.crl", "false"},
    {"ssl.ocsp", "false"},
    {"ssl.quorum.crl", "false"},
    {"ssl.quorum.ocsp", "false"},
    {"sslQuorum", "false"},
});

struct ImportantKey {
  std::string_view prefix;
  const char* consequence;
};

// The ignored keys that matter, unless their value is "false" or "0". The rest tune mechanisms that Quorate lacks.
constexpr auto kImportantKeys = std::to_array<ImportantKey>({
    {"audit.impl.class", "Java classes are not loaded, so writes are recorded only in the change journal"},
    {"connection_throttle_tokens", "new connections are not throttled; maxCnxns limits their number"},
    {"metricsProvider.className", "Java classes are not loaded, so metrics are available only in Prometheus's format"},
    {"multiAddress.enabled", "members use only the first address of each server"},
    {"ssl.ciphersuites", "TLS offers its default ciphers"},
    {"ssl.context.supplier.class", "Java classes are not loaded, so TLS uses only the key store and the trust store"},
    {"ssl.quorum.ciphersuites", "TLS offers its default ciphers"},
    {"ssl.quorum.context.supplier.class", "Java classes are not loaded, so TLS uses only the stores"},
});

void NoteIfImportant(const std::string& key, const std::string& value, EnsembleSettings* settings) {
  const bool is_off = value.empty() || ::strcasecmp(value.c_str(), "false") == 0 || value == "0";
  for (const ImportantKey& important : kImportantKeys) {
    if (!is_off && key.starts_with(important.prefix))
      AddUnlessAccepted({key, important.consequence}, &settings->ignored_settings);
  }
}

const SecurityKey* FindSecurityKey(std::string_view key) {
  for (const SecurityKey& security_key : kSecurityKeys) {
    if (security_key.key.ends_with('.') ? key.starts_with(security_key.key) : key == security_key.key)
      return &security_key;
  }
  return nullptr;
}

// Returns the dynamicConfigFile if it has all server lines and no other setting, so that rewriting it loses nothing.
std::string FindRewritableFile(const Properties& properties) {
  const auto file = properties.all().find("dynamicConfigFile");
  if (file == properties.all().end()) return {};
  for (const auto& [key, value] : properties.all()) {
    const bool is_line = key.starts_with("server.") || key.starts_with("group.") || key.starts_with("weight.");
    if (key != "version" && is_line != value.origin.starts_with(file->second.text + ":")) return {};
  }
  return file->second.text;
}

}  // namespace

env::HostPort EnsembleSettings::PeerAddress(const ServerLine& line) const {
  const std::uint64_t port = line.quorum.port + peer_port_offset;
  return {line.quorum.host, static_cast<std::uint16_t>(port > UINT16_MAX ? 0 : port)};
}

EnsembleSettings ReadEnsemble(Properties& properties) {
  EnsembleSettings settings;
  properties.TakeBool("reconfigEnabled", &settings.reconfig_enabled);
  if (settings.reconfig_enabled) settings.dynamic_file = FindRewritableFile(properties);
  std::string first_line;
  std::getline(std::ifstream(settings.dynamic_file), first_line);
  settings.removed = first_line.starts_with(kRemovedServerComment);
  settings.rewritten = settings.removed || first_line.starts_with(kRewrittenComment);
  properties.TakeBool("standaloneEnabled", &settings.standalone_enabled);
  properties.TakeNumber("peerPortOffset", 0, UINT16_MAX, &settings.peer_port_offset);
  if (const std::optional<std::string> myid = properties.Take("myid")) {
    settings.myid = ParseServerId(*myid);
    if (!settings.myid) properties.Refuse("myid", "\"" + *myid + "\" is not a number");
  }
  settings.servers = TakeServerLines(properties);
  std::size_t observers = 0;
  for (const auto& [id, line] : settings.servers) {
    const std::string key = "server." + std::to_string(id);
    if (settings.PeerAddress(line).port == 0) properties.Refuse(key, "with peerPortOffset its port is above 65535");
    if (!line.observer) continue;
    if (++observers > kObserversMax)
      properties.Refuse(key, "a cluster has at most 32 observers, or servers of weight 0");
    if (observers == settings.servers.size()) properties.Refuse(key, "an observer needs servers that vote");
  }
  return settings;
}

void IgnoreUnusedKeys(Properties& properties, EnsembleSettings* settings) {
  for (const auto& [key, value] : properties.all()) {
    const SecurityKey* const security_key = FindSecurityKey(key);
    if (value.consumed || (value.origin == kCommandLineOrigin && security_key == nullptr)) continue;
    if (security_key != nullptr && ::strcasecmp(value.text.c_str(), security_key->inactive_value) != 0) {
      properties.Refuse(key, "Quorate does not have this protection; remove the key to run without it");
    }
    properties.Take(key);
    NoteIfImportant(key, value.text, settings);
    settings->ignored_keys.append(settings->ignored_keys.empty() ? "" : ", ").append(key);
  }
}

}  // namespace quorate::server::zookeeper
