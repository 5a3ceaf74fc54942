// Port: ZooKeeper's client port of one member: its addresses, its service, and what that asks of the server.
//
// Made by Node. Thread rule: the home reactor's thread, whatever --reactors says.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/result.h"
#include "coord/backend.h"
#include "env/random.h"
#include "host/group_host.h"
#include "net/reactor.h"
#include "net/stream.h"
#include "node/config/config.h"

namespace quorate::server::zookeeper {

class Port {
 public:
  struct Context {
    const ServeConfig& config;
    host::GroupHost& host;
    coord::Backend& backend;  // the host's, as the meters see it
    net::Reactor& reactor;
    env::Executor& executor;
    const env::Clock& clock;
    env::Random& random;
    std::size_t descriptors = 0;  // for connections
    std::function<std::set<ReplicaId>()> connected_peers;
  };

  // REQUIRES config.zookeeper. It serves until it is destroyed.
  static Result<std::unique_ptr<Port>> Open(const Context& context);
  virtual ~Port() = default;

  // A connection that was accepted elsewhere. `subject`: of the certificate that it has shown there, if any.
  virtual void Serve(std::unique_ptr<net::Stream> stream, const std::string& subject) = 0;
  virtual std::size_t connections() const = 0;
  virtual std::string Metrics() const = 0;                        // in Prometheus's format, under ZooKeeper's names
  virtual void RecordJoinRequest(const env::HostPort& peer) = 0;  // somebody there asks to become a member
};

}  // namespace quorate::server::zookeeper
