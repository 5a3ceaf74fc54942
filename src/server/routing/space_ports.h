// Ports: the addresses of this node that lead to one space each: those of its flags, and those of the fleet's table,
// which come and go.
//
// Owned by Entrances. Thread rule: the home thread. One of the table that cannot be had is reported and tried again.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/server/listener.h"
#include "server/consul/dns/udp_server.h"
#include "server/routing/connection_relay.h"

namespace quorate::server {

class SpacePorts {
 public:
  // `listener` accepts, and is closed before this goes; `tls` is its own.
  SpacePorts(const ServeConfig& config, net::Reactor& reactor, net::Listener& listener,
             std::shared_ptr<env::TlsContext> tls, ConnectionRelay& relay)
      : config_(config), reactor_(reactor), listener_(listener), tls_(std::move(tls)), relay_(relay) {}

  Status OpenConfiguredPorts();
  void Reconcile(const coord::SpaceTable& table);
  bool RetryFailedPorts();  // whether one more is open
  std::vector<SpaceAddress> open_addresses() const;
  std::vector<std::string> Problems() const;

 private:
  struct Port {
    SpaceAddress target;
    GroupId group = {};                                     // 0: it is of the flags
    std::shared_ptr<net::ListenAddress> address = nullptr;  // null: it is not open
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
  ConnectionRelay& relay_;
  std::map<std::string, Port> ports_;  // by what the log calls them
};

}  // namespace quorate::server
