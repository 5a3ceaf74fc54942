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
#include "server/consul/dns/datagrams.h"
#include "server/routing/relay.h"

namespace quorate::server::spaces {

class Ports {
 public:
  // `listener` accepts, and is closed before this goes; `tls` is its own.
  Ports(const ServeConfig& config, net::Reactor& reactor, net::Listener& listener, std::shared_ptr<env::TlsContext> tls,
        Relay& relay)
      : config_(config), reactor_(reactor), listener_(listener), tls_(std::move(tls)), relay_(relay) {}

  Status OpenThoseOfFlags();
  void Reconcile(const coord::SpaceTable& table);
  bool TryAgain();  // whether one more is open
  std::vector<SpaceAddress> open() const;
  std::vector<std::string> Problems() const;

 private:
  struct Port {
    SpaceAddress to;
    GroupId group = {};                               // 0: it is of the flags
    std::shared_ptr<net::Address> address = nullptr;  // null: it is not open
    std::unique_ptr<consul::Datagrams> datagrams = nullptr;
    std::string problem = {};
  };

  std::vector<ClientAddress> AddressesOf(const coord::SpacePort& port) const;
  Status Open(Port& port);
  bool Try(Port& port);

  const ServeConfig& config_;
  net::Reactor& reactor_;
  net::Listener& listener_;
  const std::shared_ptr<env::TlsContext> tls_;
  Relay& relay_;
  std::map<std::string, Port> ports_;  // by what the log calls them
};

}  // namespace quorate::server::spaces
