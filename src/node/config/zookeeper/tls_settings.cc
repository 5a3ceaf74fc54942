#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "net/http/header_fields.h"
#include "node/config/zookeeper/access.h"

namespace quorate::server::zookeeper {
namespace {

using env::TlsOptions;

std::string TakeStorePassword(Properties& given, const std::string& store) {
  std::string password = given.Take(store + "password").value_or("");
  const std::string path = given.Take(store + "passwordPath").value_or("");
  if (path.empty()) return password;
  const Result<std::string> text = ReadWrittenFile(path);
  if (text.ok()) return text->substr(0, text->find('\n'));
  given.Refuse(store + "passwordPath", text.status().message());
  return {};
}

void ReadVersionsAndCiphers(Properties& given, const std::string& prefix, TlsOptions* tls) {
  const std::string newest = given.Take(prefix + "protocol").value_or("");
  const std::string versions =
      given.Take(prefix + "enabledProtocols").value_or(newest == "TLSv1.3" ? newest : "TLSv1.2");
  tls->only_tls13 = versions.find("TLSv1.2") == std::string::npos;
  if (tls->only_tls13 && versions.find("TLSv1.3") == std::string::npos) {
    given.Refuse(prefix + "enabledProtocols", "only TLSv1.2 and TLSv1.3 are served");
  }
  const std::string suites = TidyList(given.Take(prefix + "ciphersuites").value_or(""));
  const Result<std::string> ciphers = env::ParseCipherSuites(tls->only_tls13 ? "" : suites);
  if (!ciphers.ok()) return given.Refuse(prefix + "ciphersuites", ciphers.status().message());
  tls->ciphers = *ciphers;
}

// `prefix` is "ssl." or "ssl.quorum.".
TlsOptions ReadTlsOptions(Properties& given, const std::string& prefix) {
  TlsOptions tls;
  tls.certificate_file = given.Take(prefix + "keyStore.location").value_or("");
  tls.ca_file = given.Take(prefix + "trustStore.location").value_or("");
  tls.stores = {TakeStorePassword(given, prefix + "keyStore."), TakeStorePassword(given, prefix + "trustStore.")};
  for (const char* key : {"keyStore.type", "trustStore.type", "handshakeDetectionTimeoutMillis"})
    given.Take(prefix + key);
  for (const char* key : {"crl", "ocsp"}) {
    if (IsSwitchedOn(given, prefix + key)) given.Refuse(prefix + key, "revocations are not fetched from the network");
  }
  if (given.Take(prefix + "context.supplier.class")) {
    given.Refuse(prefix + "context.supplier.class", "a class cannot be loaded: name a key store");
  }
  const std::string client_auth = net::LowerCase(given.Take(prefix + "clientAuth").value_or(""));
  if (client_auth == "want") {
    tls.asks = TlsOptions::Asks::kPolitely;
  } else if (client_auth == "none") {
    tls.asks = TlsOptions::Asks::kNever;
  } else if (client_auth != "need" && !client_auth.empty()) {
    given.Refuse(prefix + "clientAuth", "say need, want or none");
  }
  ReadVersionsAndCiphers(given, prefix, &tls);
  return tls;
}

// `key` has asked for it. The machine's own CAs never stand in for a trust store: they sign for anybody.
std::shared_ptr<env::TlsContext> OpenStores(Properties& given, std::string_view key, const std::string& prefix,
                                            const TlsOptions& tls, bool verifies) {
  if (!tls.enabled()) given.Refuse(key, "it needs " + prefix + "keyStore.location");
  if (verifies && tls.ca_file.empty()) given.Refuse(key, "it needs " + prefix + "trustStore.location");
  const Result<std::shared_ptr<env::TlsContext>> context = env::TlsContext::Open(tls);
  if (context.ok()) return *context;
  given.Refuse(key, context.status().message());
  return nullptr;
}

void ReadClientTls(Properties& given, Access* access) {
  std::uint64_t port = 0;
  given.TakeNumber("secureClientPort", 0, UINT16_MAX, &port);
  std::string host = given.Take("secureClientPortAddress").value_or("");
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  if (port == 0 && !host.empty()) given.Refuse("secureClientPortAddress", "it needs secureClientPort");
  if (port != 0) access->listen_secure = {host.empty() ? "0.0.0.0" : host, static_cast<std::uint16_t>(port)};
  access->port_unification = IsSwitchedOn(given, "client.portUnification");
  given.Take("serverCnxnFactory");         // ZooKeeper needs Netty's for TLS
  given.Take("ssl.hostnameVerification");  // for clients to do
  given.Take("client.certReload");         // always
  if (given.Take("ssl.authProvider").value_or("x509") != "x509")
    given.Refuse("ssl.authProvider", "only x509 is served");
  const TlsOptions tls = ReadTlsOptions(given, "ssl.");
  if (port == 0 && !access->port_unification) return;
  access->tls = OpenStores(given, port != 0 ? "secureClientPort" : "client.portUnification", "ssl.", tls,
                           tls.asks != TlsOptions::Asks::kNever);
}

void ReadQuorumTls(Properties& given, Access* access) {
  if (IsSwitchedOn(given, "portUnification")) {
    given.Refuse("portUnification", "all members speak TLS to each other, or none does: leave it out");
  }
  given.Take("sslQuorumReloadCertFiles");  // always
  const bool on = IsSwitchedOn(given, "sslQuorum");
  access->check_members = on;
  given.TakeBool("ssl.quorum.hostnameVerification", &access->check_members);
  TlsOptions tls = ReadTlsOptions(given, "ssl.quorum.");
  tls.hosts = TlsOptions::Hosts::kNobody;
  if (on && OpenStores(given, "sslQuorum", "ssl.quorum.", tls, true) != nullptr) access->quorum_tls = std::move(tls);
}

}  // namespace

void ReadTls(Properties& given, Access* access) {
  ReadClientTls(given, access);
  ReadQuorumTls(given, access);
}

Status SetQuorumTls(const Access& access, env::TlsOptions* peers) {
  if (access.quorum_tls) {
    if (peers->enabled()) return Status::InvalidArgument("sslQuorum: say this or the --peer-* flags of TLS, not both");
    const TlsOptions flags = std::exchange(*peers, *access.quorum_tls);
    peers->only_tls13 |= flags.only_tls13;
    if (peers->ciphers.empty()) peers->ciphers = flags.ciphers;
  }
  if (!access.check_members || !peers->enabled()) return Status::Ok();
  peers->hosts = TlsOptions::Hosts::kMembers;
  if (!peers->ca_file.empty()) return Status::Ok();
  return Status::InvalidArgument("ssl.quorum.hostnameVerification: it needs --peer-trusted-ca-file");
}

}  // namespace quorate::server::zookeeper
