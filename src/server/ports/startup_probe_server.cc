#include "server/ports/startup_probe_server.h"

#include <vector>

#include "base/time_units.h"
#include "net/reactor.h"
#include "net/server/listener.h"

namespace quorate::server {
namespace {

// The ports are bound only after this delay. A fast startup therefore binds them once and drops no connection.
constexpr std::uint64_t kLongStartNs = 500 * kMillisecond;
constexpr std::size_t kProbeConnectionsMax = 16;

}  // namespace

StartupProbeServer::StartupProbeServer(const ServeConfig& config) {
  std::vector<HostPort> addresses;
  if (config.listen_admin.port != 0) addresses.push_back(config.listen_admin);
  for (const ClientAddress& address : config.listen_metrics) {
    if (!address.tls) addresses.push_back(address.host_port);
  }
  thread_ = std::thread([this, addresses] {
    net::Reactor reactor(executor_.context());
    net::ServerLimits limits;
    limits.max_connections = kProbeConnectionsMax;
    net::Listener listener(reactor, limits, nullptr, &front_);
    executor_.After(kLongStartNs, [&] {
      for (const HostPort& address : addresses) {
        if (!listener.Bind(address.host, address.port, nullptr).ok()) return;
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
