#include "node/config/secrets.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "env/posix/pem_file.h"

namespace quorate::server {

Result<std::shared_ptr<env::TlsContext>> OpenTls(const std::string& prefix, const env::TlsOptions& options) {
  if (!options.enabled()) return std::shared_ptr<env::TlsContext>();
  Result<std::shared_ptr<env::TlsContext>> tls = env::TlsContext::Open(options);
  if (!tls.ok()) return Status(tls.status().code(), "--" + prefix + "cert-file: " + tls.status().message());
  return tls;
}

Result<std::shared_ptr<const frontend::etcd::JwtKeys>> ReadTokenKeys(const ServeConfig& config) {
  if (config.auth_token == "simple") return std::shared_ptr<const frontend::etcd::JwtKeys>();
  Result<frontend::etcd::JwtKeys> keys = frontend::etcd::ReadJwtKeys(config.auth_token);
  if (!keys.ok()) return Status(keys.status().code(), "--auth-token: " + keys.status().message());
  return std::make_shared<const frontend::etcd::JwtKeys>(*std::move(keys));
}

Status CheckDatabases(const ServeConfig& config) {
  if (config.databases.empty() || access(config.databases.c_str(), R_OK) == 0) return {};
  return Status::InvalidArgument("--databases: " + config.databases + ": " + std::strerror(errno));
}

Status CheckSeparateCas(const ServeConfig& config) {
  const env::TlsOptions& peers = config.peer_tls;
  if (config.listed_keys) return {};  // The peer port admits only the keys of nodes.
  if (!config.require_auth || !peers.allowed_name.empty() || !peers.allowed_host.empty()) return {};
  const auto of_clients = env::ReadCertificates("", config.etcd_tls.ca_file);
  const auto of_peers = env::ReadCertificates("", peers.ca_file);
  if (!of_clients.ok() || !of_peers.ok()) return {};  // OpenTls reports a file that cannot be used.
  for (const env::CertificatePtr& ca : *of_clients) {
    if (std::ranges::none_of(*of_peers, [&](const auto& other) { return X509_cmp(ca.get(), other.get()) == 0; }))
      continue;
    return Status::InvalidArgument(
        "--require-auth: --peer-trusted-ca-file trusts the clients' CA, so any client could act as a member: use a "
        "separate CA, or set --peer-cert-allowed-cn or --peer-cert-allowed-hostname (docs/guide/own-ca.md)");
  }
  return {};
}

Status CheckSecrets(const ServeConfig& config) {
  if (const auto tls = OpenTls("", config.etcd_tls); !tls.ok()) return tls.status();
  if (const auto tls = OpenTls("peer-", config.peer_tls); !tls.ok()) return tls.status();
  RETURN_IF_ERROR(CheckSeparateCas(config));
  RETURN_IF_ERROR(CheckDatabases(config));
  return ReadTokenKeys(config).status();
}

}  // namespace quorate::server
