// SpacePorts opens and closes the ports of this node that are dedicated to one space each. Ports from the flags stay
// open. Ports from the space table follow the changes of that table. If a port from the table cannot be opened, it is
// reported in Problems and retried. The host name of such a port is looked up on another thread, because a name server
// may be slow.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "net/resolver.h"
#include "net/server/listener.h"
#include "server/consul/dns/udp_server.h"
#include "server/routing/connection_relay.h"
#include "server/routing/space_cas.h"

namespace quorate::server {

class SpacePorts {
 public:
  // The ports are added to `listener`, which must be closed before this object is destroyed. `tls` is the listener's
  // TLS context.
  SpacePorts(const ServeConfig& config, net::Reactor& reactor, env::Executor& executor, net::Listener& listener,
             std::shared_ptr<env::TlsContext> tls, const SpaceCas& cas, ConnectionRelay& relay)
      : config_(config),
        reactor_(reactor),
        listener_(listener),
        tls_(std::move(tls)),
        cas_(cas),
        relay_(relay),
        resolver_(executor) {}

  // Opens the ports from the flags, and returns the first error.
  Status OpenConfiguredPorts();
  // Opens and closes ports to match the serving spaces in `table`.
  void Reconcile(const coord::SpaceTable& table);
  void RetryFailedPorts();  // Call every second.
  // Returns true if a port from the table has opened since the last call.
  bool TakeOpened() { return std::exchange(opened_any_, false); }
  std::vector<SpaceAddress> open_addresses() const;
  // Returns a message for each port that cannot be opened, unless `is_served` says that clients can reach it anyway.
  std::vector<std::string> Problems(const std::function<bool(const SpaceAddress&)>& is_served) const;

 private:
  struct Port {
    SpaceAddress target;
    GroupId group = {};                                     // Zero for a port from the flags.
    std::shared_ptr<net::ListenAddress> address = nullptr;  // Null while the port is not open.
    std::unique_ptr<consul::DnsUdpServer> datagrams = nullptr;
    std::string problem = {};
    std::shared_ptr<net::Resolver::Done> lookup = nullptr;  // Set while the host name is being looked up.
    int retries_during_lookup = 0;
    std::vector<std::string> bound_ips = {};
    bool is_duplicate = false;  // Another spelling of the host has all of its addresses, so it opens nothing.
  };

  std::vector<ClientAddress> AddressesOf(const coord::SpacePort& port) const;
  // Returns the IP addresses of `host` that this machine has, and on which the same port of the space is not open yet.
  Result<std::vector<std::string>> MissingIps(const SpaceAddress& target, const env::ListenHost& host) const;
  Status Open(Port& port, env::ListenHost host);
  void TryOpen(Port& port);
  void OnResolved(Port& port, const Result<net::Resolver::Addresses>& addresses);
  void RecordAttempt(Port& port, const Status& opened);

  const ServeConfig& config_;
  net::Reactor& reactor_;
  net::Listener& listener_;
  const std::shared_ptr<env::TlsContext> tls_;
  const SpaceCas& cas_;
  ConnectionRelay& relay_;
  net::Resolver resolver_;
  std::map<std::string, Port> ports_;  // Keyed by the description that the log uses.
  bool opened_any_ = false;
};

}  // namespace quorate::server
