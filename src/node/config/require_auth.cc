#include "node/config/require_auth.h"

#include <memory>
#include <string>
#include <utility>

#include "env/posix/listed_keys.h"
#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

Status RequireAuthError(const std::string& problem) {
  return Status::InvalidArgument("--require-auth: " + problem + " (docs/guide/own-ca.md)");
}

Status CheckRequiredCertificates(const ServeConfig& config) {
  if (config.zookeeper && config.zookeeper->auth.quorum_port_unification)
    return RequireAuthError("portUnification admits members without TLS: remove it");
  // Without a CA file, the system's CAs would be trusted, and anyone can get a certificate from them.
  if (config.peer_tls.certificate_file.empty() || config.peer_tls.ca_file.empty()) {
    return RequireAuthError(
        "members need certificates: set --tls-dir, or --peer-cert-file, --peer-key-file and --peer-trusted-ca-file");
  }
  if (!RequiresCertificate(config.peer_tls))
    return RequireAuthError("ssl.quorum.clientAuth lets anyone pose as a member: set it to need");
  if (!config.etcd_tls.ca_file.empty()) return Status::Ok();
  return RequireAuthError(
      "the administrator is identified by a certificate: set --tls-dir, or --cert-file, --key-file and "
      "--trusted-ca-file");
}

Status CheckZooKeeperRequiresAuth(const zookeeper::Settings& settings) {
  if (!settings.listen.empty()) {
    return RequireAuthError(
        "--listen-zookeeper (clientPort) admits clients without a certificate: use --listen-zookeeper none and "
        "--zookeeper secureClientPort=PORT");
  }
  if (settings.auth.listen_secure && !RequiresCertificate(settings.auth.tls->options()))
    return RequireAuthError("ssl.clientAuth admits ZooKeeper clients without a certificate: set it to need");
  if (settings.admin.admin_server.endpoint.port == 0) return Status::Ok();
  return RequireAuthError("ZooKeeper's AdminServer shows paths to anyone: set --zookeeper admin.enableServer=false");
}

}  // namespace

void ApplyTlsDir(ServeFlags* flags, zookeeper::Properties* properties) {
  if (flags->tls_dir.empty()) return;
  const std::string prefix = flags->tls_dir + "/";
  for (const auto& [flag, file] :
       {std::pair(&flags->cert_file, "server.crt"), std::pair(&flags->key_file, "server.key"),
        std::pair(&flags->trusted_ca_file, "ca.crt"), std::pair(&flags->peer_cert_file, "peer.crt"),
        std::pair(&flags->peer_key_file, "peer.key"), std::pair(&flags->peer_trusted_ca_file, "peer-ca.crt")}) {
    if (flag->empty()) *flag = prefix + file;
  }
  for (const auto& [key, file] :
       {std::pair("ssl.keyStore.location", "server.pem"), std::pair("ssl.trustStore.location", "ca.crt")}) {
    if (!properties->all().contains(key)) properties->Set(key, prefix + file, "--tls-dir");
  }
}

Status RequireListedKeys(ServeConfig* config) {
  if (!config->require_auth || config->tls_dir.empty())
    return Status::InvalidArgument("--listed-keys: it needs --require-auth and --tls-dir");
  const PortKeys& keys = config->listed_keys.emplace(PortKeys{
      std::make_shared<env::ListedKeys>(), std::make_shared<env::ListedKeys>(), std::make_shared<env::ListedKeys>()});
  config->peer_tls.listed_clients = keys.nodes;
  config->peer_tls.listed_servers = keys.nodes;
  config->etcd_tls.listed_clients = keys.clients;
  if (config->zookeeper == nullptr || config->zookeeper->auth.tls == nullptr) return Status::Ok();

  zookeeper::Settings settings = *config->zookeeper;
  env::TlsOptions tls = settings.auth.tls->options();
  tls.listed_clients = keys.zookeeper_clients;
  ASSIGN_OR_RETURN(settings.auth.tls, env::TlsContext::Open(std::move(tls)));
  config->zookeeper = std::make_shared<const zookeeper::Settings>(std::move(settings));
  return Status::Ok();
}

Status CheckRequireAuth(const ServeConfig& config) {
  if (!config.require_auth) return Status::Ok();
  RETURN_IF_ERROR(CheckRequiredCertificates(config));
  if (config.http.insecure_admin_gateway)
    return RequireAuthError("--insecure-admin-gateway serves data on a port without TLS: remove it");
  if (config.zookeeper) RETURN_IF_ERROR(CheckZooKeeperRequiresAuth(*config.zookeeper));
  if (!config.consul->api.acl.default_token.empty())
    return RequireAuthError("--consul acl.tokens.default gives a token to callers that have none: remove it");
  if (!config.consul->listen_dns.empty())
    RETURN_IF_ERROR(CheckSpacePortRequiresAuth(config, coord::SpacePort::Wire::kDns, /*tls=*/false));
  for (const SpaceAddress& port : config.listen_spaces)
    RETURN_IF_ERROR(CheckSpacePortRequiresAuth(config, port.protocol, port.address.tls));
  return Status::Ok();
}

Status CheckSpacePortRequiresAuth(const ServeConfig& config, coord::SpacePort::Wire protocol, bool tls) {
  if (!config.require_auth) return Status::Ok();
  if (protocol == coord::SpacePort::Wire::kDns && !config.anonymous_dns) {
    return RequireAuthError(
        "DNS queries carry no credentials: remove --listen-dns, or start the members with --allow-anonymous-dns");
  }
  if (protocol != coord::SpacePort::Wire::kZooKeeper || tls) return Status::Ok();
  return RequireAuthError(
      "--listen-zookeeper for a space needs TLS: start the members with --zookeeper secureClientPort=PORT");
}

}  // namespace quorate::server
