#include "node/config/admin_access.h"

#include <algorithm>

#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

bool ClientsNeedCertificates(const ServeConfig& config) {
  // With etcd's flags, the certificates may be meant only for --listen-metrics-urls.
  const bool for_clients = !config.uses_etcd_flags || std::ranges::any_of(config.listen_etcd, &ClientAddress::tls);
  if (for_clients && RequiresCertificate(config.etcd_tls)) return true;
  const zookeeper::Settings* settings = config.zookeeper.get();
  return config.listen_etcd.empty() && settings != nullptr && settings->listen.empty() &&
         settings->auth.listen_secure && RequiresCertificate(settings->auth.tls->options());
}

}  // namespace

bool AdminServesGateway(const ServeConfig& config) {
  if (config.require_auth) return false;
  return config.http.gateway && (config.http.insecure_admin_gateway || !ClientsNeedCertificates(config));
}

}  // namespace quorate::server
