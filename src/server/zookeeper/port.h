// Port: ZooKeeper's client port of one member: its addresses, its service, and what that asks of the server.
//
// Made by Node. Thread rule: the home reactor's thread, whatever --reactors says.
#pragma once

#include <cstddef>
#include <memory>

#include "base/result.h"
#include "coord/backend.h"
#include "env/random.h"
#include "host/group_host.h"
#include "net/reactor.h"
#include "server/config/config.h"

namespace quorate::server::zookeeper {

class Port {
 public:
  struct Surroundings {
    const ServeConfig& config;
    host::GroupHost& host;
    coord::Backend& backend;  // the host's, as the meters see it
    net::Reactor& reactor;
    env::Executor& executor;
    const env::Clock& clock;
    env::Random& random;
    std::size_t descriptors = 0;  // for connections
  };

  // REQUIRES config.zookeeper. It serves until it is destroyed.
  static Result<std::unique_ptr<Port>> Open(const Surroundings& around);
  virtual ~Port() = default;
};

}  // namespace quorate::server::zookeeper
