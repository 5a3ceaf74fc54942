#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "env/posix/text_file.h"
#include "net/http/header_fields.h"
#include "node/config/zookeeper/auth_settings.h"

namespace quorate::server::zookeeper {
namespace {

using env::TlsOptions;

std::string TakeStorePassword(Properties& properties, const std::string& store) {
  std::string password = properties.Take(store + "password").value_or("");
  const std::string path = properties.Take(store + "passwordPath").value_or("");
  if (path.empty()) return password;
  const Result<std::string> text = env::ReadTextFile(path);
  if (text.ok()) return text->substr(0, text->find('\n'));
  properties.Refuse(store + "passwordPath", text.status().message());
  return {};
}

void ReadVersionsAndCiphers(Properties& properties, const std::string& prefix, TlsOptions* tls) {
  const std::string protocol = properties.Take(prefix + "protocol").value_or("");
  const std::string versions =
      properties.Take(prefix + "enabledProtocols").value_or(protocol == "TLSv1.3" ? protocol : "TLSv1.2");
  tls->only_tls13 = versions.find("TLSv1.2") == std::string::npos;
  if (tls->only_tls13 && versions.find("TLSv1.3") == std::string::npos) {
    properties.Refuse(prefix + "enabledProtocols", "only TLSv1.2 and TLSv1.3 are supported");
  }
  const std::string suites = NormalizeList(properties.Take(prefix + "ciphersuites").value_or(""));
  const Result<std::string> ciphers = env::ParseCipherSuites(tls->only_tls13 ? "" : suites);
  if (!ciphers.ok()) return properties.Refuse(prefix + "ciphersuites", ciphers.status().message());
  tls->ciphers = *ciphers;
}

// `prefix` is "ssl." or "ssl.quorum.".
TlsOptions ReadTlsOptions(Properties& properties, const std::string& prefix) {
  TlsOptions tls;
  tls.certificate_file = properties.Take(prefix + "keyStore.location").value_or("");
  tls.ca_file = properties.Take(prefix + "trustStore.location").value_or("");
  tls.stores = {TakeStorePassword(properties, prefix + "keyStore."),
                TakeStorePassword(properties, prefix + "trustStore.")};
  for (const char* key : {"keyStore.type", "trustStore.type", "handshakeDetectionTimeoutMillis"})
    properties.Take(prefix + key);
  for (const char* key : {"crl", "ocsp"}) {
    if (TakeEnabled(properties, prefix + key))
      properties.Refuse(prefix + key, "revocations are not fetched from the network");
  }
  if (properties.Take(prefix + "context.supplier.class")) {
    properties.Refuse(prefix + "context.supplier.class",
                      "Java classes cannot be loaded: configure a key store instead");
  }
  const std::string client_auth = net::LowerCase(properties.Take(prefix + "clientAuth").value_or(""));
  if (client_auth == "want") {
    tls.asks = TlsOptions::Asks::kPolitely;
  } else if (client_auth == "none") {
    tls.asks = TlsOptions::Asks::kNever;
  } else if (client_auth != "need" && !client_auth.empty()) {
    properties.Refuse(prefix + "clientAuth", "must be need, want or none");
  }
  ReadVersionsAndCiphers(properties, prefix, &tls);
  return tls;
}

// Opens the key store and the trust store. Errors are attributed to `key`, which enabled TLS. The system CAs are never
// used in place of a trust store, because anyone can get a certificate from them.
std::shared_ptr<env::TlsContext> OpenStores(Properties& properties, std::string_view key, const std::string& prefix,
                                            const TlsOptions& tls, bool verify_peer) {
  if (!tls.enabled()) properties.Refuse(key, "it needs " + prefix + "keyStore.location");
  if (verify_peer && tls.ca_file.empty()) properties.Refuse(key, "it needs " + prefix + "trustStore.location");
  const Result<std::shared_ptr<env::TlsContext>> context = env::TlsContext::Open(tls);
  if (context.ok()) return *context;
  properties.Refuse(key, context.status().message());
  return nullptr;
}

void ReadClientTls(Properties& properties, AuthSettings* auth) {
  std::uint64_t port = 0;
  properties.TakeNumber("secureClientPort", 0, UINT16_MAX, &port);
  std::string host = properties.Take("secureClientPortAddress").value_or("");
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  if (port == 0 && !host.empty()) properties.Refuse("secureClientPortAddress", "it needs secureClientPort");
  if (port != 0) auth->listen_secure = {host.empty() ? "0.0.0.0" : host, static_cast<std::uint16_t>(port)};
  auth->port_unification = TakeEnabled(properties, "client.portUnification");
  properties.Take("serverCnxnFactory");         // ZooKeeper needs the Netty factory for TLS.
  properties.Take("ssl.hostnameVerification");  // Applies only to clients.
  properties.Take("client.certReload");         // Certificates are always reloaded.
  if (properties.Take("ssl.authProvider").value_or("x509") != "x509")
    properties.Refuse("ssl.authProvider", "only x509 is supported");
  TlsOptions tls = ReadTlsOptions(properties, "ssl.");
  tls.revoked_file = properties.Take("ssl.revocationList.location").value_or("");
  if (port == 0 && !auth->port_unification) return;
  auth->tls = OpenStores(properties, port != 0 ? "secureClientPort" : "client.portUnification", "ssl.", tls,
                         tls.asks != TlsOptions::Asks::kNever);
}

void ReadQuorumTls(Properties& properties, AuthSettings* auth) {
  auth->quorum_port_unification = TakeEnabled(properties, "portUnification");
  properties.Take("sslQuorumReloadCertFiles");  // Certificates are always reloaded.
  const bool enabled = TakeEnabled(properties, "sslQuorum");
  auth->verify_member_hosts = enabled;
  properties.TakeBool("ssl.quorum.hostnameVerification", &auth->verify_member_hosts);
  TlsOptions tls = ReadTlsOptions(properties, "ssl.quorum.");
  tls.hosts = TlsOptions::Hosts::kNobody;
  tls.accepts_plaintext = auth->quorum_port_unification;
  tls.dials_plaintext = !enabled;

  // Like ZooKeeper, a server that has no key store can still use plaintext on a unified port.
  if (!enabled && !(tls.accepts_plaintext && tls.enabled())) return;
  if (OpenStores(properties, enabled ? "sslQuorum" : "portUnification", "ssl.quorum.", tls, true) != nullptr)
    auth->quorum_tls = std::move(tls);
}

}  // namespace

void ReadTls(Properties& properties, AuthSettings* auth) {
  ReadClientTls(properties, auth);
  ReadQuorumTls(properties, auth);
}

Status SetQuorumTls(const AuthSettings& auth, env::TlsOptions* peers) {
  if (auth.quorum_tls) {
    if (peers->enabled())
      return Status::InvalidArgument("sslQuorum or quorum.auth: set either these or the --peer-* TLS flags, not both");
    const TlsOptions flags = std::exchange(*peers, *auth.quorum_tls);
    peers->only_tls13 |= flags.only_tls13;
    if (peers->ciphers.empty()) peers->ciphers = flags.ciphers;
  }
  if (!auth.verify_member_hosts || !peers->enabled()) return Status::Ok();
  peers->hosts = TlsOptions::Hosts::kMembers;
  if (!peers->ca_file.empty()) return Status::Ok();
  return Status::InvalidArgument("ssl.quorum.hostnameVerification: it needs --peer-trusted-ca-file");
}

}  // namespace quorate::server::zookeeper
