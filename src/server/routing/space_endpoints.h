// SpaceEndpoints owns and connects the node-wide parts that lead clients to spaces: SpaceRegistry, SpacePorts,
// ConnectionRelay, SpaceServices and AdvertisedUrls. It does not own the SpaceRouters, because each thread has its own.
//
// Runs on the main thread. Destroy it after all SpaceRouters and before the SpaceManager.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "monitor/metrics/traffic_meter.h"
#include "net/server/listener.h"
#include "node/config/config.h"
#include "server/routing/space_cas.h"
#include "server/routing/space_registry.h"
#include "spaces/space_backends.h"

namespace quorate::server {

class ConnectionRelay;
class SpaceServices;

class SpaceEndpoints {
 public:
  struct Dependencies {
    const ServeConfig& config;
    spaces::SpaceManager& manager;
    spaces::SpaceBackends& backends;
    net::Reactor& reactor;
    net::Listener& listener;  // The listener of the etcd port.
    std::shared_ptr<env::TlsContext> tls;
    TrafficMeter& traffic;
    SpaceCas& cas;
    frontend::etcd::SharedProtection default_protection;  // Kept up to date with the table of spaces.
  };

  static std::unique_ptr<SpaceEndpoints> Make(const Dependencies& deps);
  virtual ~SpaceEndpoints() = default;

  virtual SpaceRegistry& registry() = 0;
  virtual ConnectionRelay& relay() = 0;
  virtual SpaceServices& services() = 0;
  virtual std::vector<SpaceAddress> open_addresses() const = 0;  // The spaces' own ports on this node.
  // Returns the URLs of the space's Consul ports with TLS, on all members that this process has heard from.
  virtual std::vector<std::string> ConsulUrlsOf(const std::string& space) const = 0;
  // Opens the spaces' ports. Call it once the listener accepts and the node's own ports are bound.
  virtual Status Open() = 0;
  virtual void Tick() = 0;  // Call about every 100 ms.
  // Returns one message for each port that cannot be opened.
  virtual std::vector<std::string> Problems() const = 0;
  virtual std::string Metrics() const = 0;
};

}  // namespace quorate::server
