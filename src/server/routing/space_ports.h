// SpacePorts opens and closes the ports of this node that are dedicated to one space each. Ports from the flags stay
// open. Ports from the space table follow the changes of that table. If a port from the table cannot be opened, it is
// reported in Problems and retried.
//
// Runs on the main thread.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/server/listener.h"
#include "server/consul/dns/udp_server.h"
#include "server/routing/connection_relay.h"
#include "server/routing/space_cas.h"

namespace quorate::server {

class SpacePorts {
 public:
  // The ports are added to `listener`, which must be closed before this object is destroyed. `tls` is the listener's
  // TLS context.
  SpacePorts(const ServeConfig& config, net::Reactor& reactor, net::Listener& listener,
             std::shared_ptr<env::TlsContext> tls, const SpaceCas& cas, ConnectionRelay& relay)
      : config_(config), reactor_(reactor), listener_(listener), tls_(std::move(tls)), cas_(cas), relay_(relay) {}

  // Opens the ports from the flags, and returns the first error.
  Status OpenConfiguredPorts();
  // Opens and closes ports to match the serving spaces in `table`.
  void Reconcile(const coord::SpaceTable& table);
  bool RetryFailedPorts();  // Returns true if it opened a port.
  std::vector<SpaceAddress> open_addresses() const;
  std::vector<std::string> Problems() const;

 private:
  struct Port {
    SpaceAddress target;
    GroupId group = {};                                     // Zero for a port from the flags.
    std::shared_ptr<net::ListenAddress> address = nullptr;  // Null while the port is not open.
    std::unique_ptr<consul::DnsUdpServer> datagrams = nullptr;
    std::string problem = {};
  };

  std::vector<ClientAddress> AddressesOf(const coord::SpacePort& port) const;
  Status Open(Port& port);
  bool TryOpen(Port& port);

  const ServeConfig& config_;
  net::Reactor& reactor_;
  net::Listener& listener_;
  const std::shared_ptr<env::TlsContext> tls_;
  const SpaceCas& cas_;
  ConnectionRelay& relay_;
  std::map<std::string, Port> ports_;  // Keyed by the description that the log uses.
};

}  // namespace quorate::server
