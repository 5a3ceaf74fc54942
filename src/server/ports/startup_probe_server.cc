#include "server/ports/startup_probe_server.h"

#include <vector>

#include "base/time_units.h"
#include "net/reactor.h"
#include "net/server/listener.h"
#include "node/config/secrets.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

// The ports are bound only after this delay. A fast startup therefore binds them once and drops no connection.
constexpr std::uint64_t kLongStartNs = 500 * kMillisecond;
constexpr std::size_t kProbeConnectionsMax = 16;

}  // namespace

Status CheckPortsAreFree(const ServeConfig& config) {
  std::vector<ClientAddress> addresses = config.listen_etcd;
  addresses.insert(addresses.end(), config.listen_metrics.begin(), config.listen_metrics.end());
  if (config.listen_admin.port != 0) addresses.push_back({config.listen_admin, false});
  if (config.zookeeper) {
    std::vector<HostPort> zookeeper_ports = config.zookeeper->listen;
    if (config.zookeeper->auth.listen_secure) zookeeper_ports.push_back(*config.zookeeper->auth.listen_secure);
    for (const HostPort& port : zookeeper_ports) addresses.push_back({ZooKeeperBindAddress(config, port), false});
  }

  env::AsioExecutor executor;
  net::Reactor reactor(executor.context());
  for (const ClientAddress& address : addresses) {
    net::Listener listener(reactor, {}, nullptr, nullptr);
    RETURN_IF_ERROR(listener.Bind(address.host_port.host, address.host_port.port).status());
  }
  return Status::Ok();
}

StartupProbeServer::StartupProbeServer(const ServeConfig& config, bool switching) {
  std::vector<ClientAddress> addresses = config.listen_metrics;
  if (config.listen_admin.port != 0) addresses.push_back({config.listen_admin, false});
  std::shared_ptr<env::TlsContext> tls;
  if (switching) {
    front_.PassSerializableHealth();
    addresses.insert(addresses.end(), config.listen_etcd.begin(), config.listen_etcd.end());
    env::TlsOptions options = config.etcd_tls;
    options.http = false;  // Otherwise a probe could negotiate HTTP/2.
    if (const auto opened = OpenTls("", options); opened.ok()) tls = *opened;
  }
  if (tls == nullptr) std::erase_if(addresses, [](const ClientAddress& address) { return address.tls; });
  thread_ = std::thread([this, addresses, tls, switching] {
    net::Reactor reactor(executor_.context());
    net::ServerLimits limits;
    if (!switching) limits.max_connections = kProbeConnectionsMax;  // Otherwise clients could crowd out the probes.
    limits.http2 = !switching;
    net::Listener listener(reactor, limits, nullptr, &front_);
    executor_.After(kLongStartNs, [&] {
      for (const ClientAddress& address : addresses) {
        if (!listener.Bind(address.host_port.host, address.host_port.port, address.tls ? tls : nullptr).ok()) return;
      }
      listener.Accept();
    });
    executor_.Run();
  });
}

StartupProbeServer::~StartupProbeServer() {
  executor_.Post([this] { executor_.Stop(); });
  thread_.join();
}

void StartupProbeServer::SetStatus(const std::string& status) {
  executor_.Post([this, status] { front_.Say(status); });
}

}  // namespace quorate::server
