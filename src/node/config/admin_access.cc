#include "node/config/admin_access.h"

#include <algorithm>

#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

bool ClientsNeedCertificates(const ServeConfig& config) {
  // With etcd's flags, the certificates may be meant for --listen-metrics-urls alone.
  const bool for_clients = !config.etcds_flags || std::ranges::any_of(config.listen_etcd, &ClientAddress::tls);
  if (for_clients && RequiresCertificate(config.etcd_tls)) return true;
  const zookeeper::Settings* znodes = config.zookeeper.get();
  return config.listen_etcd.empty() && znodes != nullptr && znodes->listen.empty() && znodes->access.listen_secure &&
         RequiresCertificate(znodes->access.tls->options());
}

}  // namespace

bool AdminServesGateway(const ServeConfig& config) {
  return config.http.gateway && (config.http.insecure_admin_gateway || !ClientsNeedCertificates(config));
}

}  // namespace quorate::server
