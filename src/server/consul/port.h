// Port serves Consul's HTTP API and DNS interface for one group on this node, and runs the node's share of the group's
// health checks.
//
// It runs on the main thread. Worker threads do the socket work of busy HTTP connections (net/stream_offloader.h). It
// may be destroyed at any time before the objects in its context, which closes its client connections.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "coord/backend.h"
#include "env/random.h"
#include "frontend/consul/request.h"
#include "host/group_host.h"
#include "monitor/health/health_report.h"
#include "net/http/http_server.h"
#include "net/ip_address.h"
#include "net/reactor.h"
#include "net/stream.h"
#include "node/config/config.h"
#include "requests/request_counters.h"
#include "server/consul/liveness/agent_monitor.h"

namespace quorate::server::consul {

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
    std::function<std::vector<coord::MemberInfo>()> members = nullptr;  // Set for a space, which has no member table.
    std::string space = "default";
    std::function<std::vector<coord::SpacePort>()> space_ports = nullptr;       // Set for a space.
    std::function<std::vector<coord::MemberInfo>()> cluster_members = nullptr;  // Set for a space.
    AgentMonitor::Sender send_heartbeats = nullptr;
    // Set for `default`. See frontend::consul::Api::transfer_leadership.
    std::function<void(ReplicaId to, std::function<void(const Status&)> done)> transfer_leadership = nullptr;
  };

  static bool IsEnabled(const ServeConfig& config);
  // Listens on the addresses of --listen-consul and --listen-dns.
  static Result<std::unique_ptr<Port>> Open(const Context& context);
  // Listens on the given addresses. Either list may be empty. The API of such a port cannot remove members.
  static Result<std::unique_ptr<Port>> Open(const Context& context, const std::vector<ClientAddress>& http,
                                            const std::vector<HostPort>& dns);
  virtual ~Port() = default;

  // These serve connections and queries that were received elsewhere. An empty answer must not be sent.
  virtual void Serve(std::unique_ptr<net::Stream> stream) = 0;
  virtual void ServeDns(std::unique_ptr<net::Stream> stream) = 0;
  virtual std::string AnswerDatagram(std::string_view query, const net::IpAddress& from) = 0;

  // Serves a request of the console. Calls `done` once, from the executor.
  virtual void ServeLocal(net::HttpRequest request, const std::string& peer,
                          const frontend::consul::ConsoleCaller& caller,
                          std::function<void(net::HttpResponse)> done) = 0;

  // These drain the HTTP connections, as net::Listener does. DNS is served until the Port is destroyed.
  // Drain() also tells the other members that this one stops cleanly.
  virtual void Drain() = 0;
  virtual void DrainClients(const std::set<std::string>& clients) = 0;
  virtual bool drained() const = 0;

  virtual AgentMonitor& agent_monitor() = 0;
  virtual std::string Metrics() const = 0;  // In Prometheus format.
  virtual const health::BlockedChecks& blocked_checks() const = 0;
  virtual health::ConsulHosts DescribeHosts() const = 0;
};

}  // namespace quorate::server::consul
