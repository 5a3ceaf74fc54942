#include "agent/server/agent_security.h"

#include <utility>

#include "base/hex.h"
#include "base/sha256.h"
#include "node/authority/certificate_authority.h"
#include "node/directory/sealed_file.h"

namespace quorate::cli::consul {
namespace {

constexpr char kDerivedCertificateFile[] = "encrypt.pem";

// The key comes last, so that one secret cannot be computed from another by extending the hash.
std::string DeriveSecret(const ConsulConfig& config, const std::string& purpose) {
  return Sha256::Of("quorate " + purpose + " " + config.datacenter + " " + Sha256::Of(config.encrypt_key));
}

Status CheckCertificateSettings(const ConsulConfig& config) {
  const InternalTls& tls = config.tls;
  if (tls.ca_file.empty()) return Status::InvalidArgument("TLS between agents needs ca_file");
  if (config.server && tls.cert_file.empty())
    return Status::InvalidArgument("a server that uses TLS between agents needs cert_file and key_file");
  // Consul gives a certificate only to a client that shows a token. Here, such a client connects without one.
  if (config.server && tls.auto_encrypt && tls.verify_incoming && config.member.api.acl.enabled &&
      config.encrypt_key.empty()) {
    return Status::InvalidArgument(
        "verify_incoming cannot be enforced with auto_encrypt alone, because Quorate issues no certificates to "
        "clients: set an encrypt key, or give the clients certificates and remove auto_encrypt");
  }
  return Status::Ok();
}

void UseCertificates(const ConsulConfig& config, AgentSecurity* security) {
  env::TlsOptions options;
  options.ca_file = config.tls.ca_file;
  options.certificate_file = config.tls.cert_file;
  options.key_file = config.tls.key_file;
  options.only_tls13 = config.tls.only_tls13;
  options.ciphers = config.tls.ciphers;
  options.hosts = env::TlsOptions::Hosts::kNobody;  // Consul's certificates name a role, and not an address.
  security->lan_accept = options;
  if (!config.tls.verify_incoming || config.tls.auto_encrypt)
    security->lan_accept->asks = env::TlsOptions::Asks::kNever;
  if (config.tls.verify_server_hostname) options.allowed_host = "server." + config.datacenter + "." + config.domain;
  security->lan_dial = security->peer = options;
}

}  // namespace

Result<AgentSecurity> SetUpAgentSecurity(const ConsulConfig& config, env::Disk& disk, const std::string& data_dir) {
  AgentSecurity security{.proof = HexBytes(DeriveSecret(config, "agent proof"))};
  const InternalTls& tls = config.tls;
  if (tls.verify_incoming || tls.verify_outgoing || tls.verify_server_hostname || tls.auto_encrypt) {
    RETURN_IF_ERROR(CheckCertificateSettings(config));
    UseCertificates(config, &security);
  } else if (!config.encrypt_key.empty()) {
    const server::KeyPairPem pem =
        server::CertificateAuthority::Derive("the encrypt key and datacenter", DeriveSecret(config, "certificate"))
            .pem();
    const std::string content = pem.certificate + pem.key;
    // The same key always gives the same content, so a restart needs no disk space.
    const Result<std::string> stored = server::ReadWhole(disk, kDerivedCertificateFile);
    if (!stored.ok() || *stored != content) RETURN_IF_ERROR(server::WriteWhole(disk, kDerivedCertificateFile, content));
    env::TlsOptions options;
    options.ca_file = options.certificate_file = options.key_file = data_dir + "/" + kDerivedCertificateFile;
    options.only_tls13 = true;
    options.hosts = env::TlsOptions::Hosts::kNobody;
    security.lan_dial = security.lan_accept = security.peer = std::move(options);
  }
  return security;
}

}  // namespace quorate::cli::consul
