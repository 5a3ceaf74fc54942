// Port serves the ZooKeeper protocol for one group on this node. It owns the listening sockets, the protocol service
// and the admin endpoints, and connects the service to the rest of the server.
//
// It runs on the main thread. Worker threads do the socket work of busy connections (net/stream_offloader.h).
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
#include "requests/request_counters.h"

namespace quorate::server::zookeeper {

class Port {
 public:
  struct Context {
    const ServeConfig& config;
    host::GroupHost& host;
    coord::Backend& backend;  // The backend for client requests.
    net::Reactor& reactor;
    env::Executor& executor;
    const env::Clock& clock;
    env::Random& random;
    std::size_t descriptors = 0;  // The file descriptors available for connections.
    std::shared_ptr<RequestCounters> requests = nullptr;
    std::function<std::int64_t()> space_quota_bytes = nullptr;  // Null for the system group.
  };

  // Starts serving, until the Port is destroyed. REQUIRES: config.zookeeper is set.
  static Result<std::unique_ptr<Port>> Open(const Context& context);
  virtual ~Port() = default;

  // Serves a connection that was accepted elsewhere. `subject` is the subject of the client's certificate, or empty if
  // the client presented none.
  virtual void Serve(std::unique_ptr<net::Stream> stream, const std::string& subject) = 0;
  virtual std::size_t connections() const = 0;
  // Stops accepting, and closes each connection once its requests are answered. Sessions stay.
  virtual void Drain() = 0;
  virtual void DrainClients(const std::set<std::string>& clients) = 0;  // Drains only these addresses.
  virtual bool drained() const = 0;
  virtual std::string Metrics() const = 0;  // In Prometheus format, under ZooKeeper's names.
  // Records that the node at `peer` has asked to join. See ReconfigHandler::RecordJoinRequest().
  virtual void RecordJoinRequest(const env::HostPort& peer) = 0;
};

}  // namespace quorate::server::zookeeper
