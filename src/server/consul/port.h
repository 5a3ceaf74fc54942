// Port: Consul's ports of one group on one member: their addresses, the API, and what that asks of the server.
//
// Made by Node. Thread rule: the home reactor's thread, whatever --reactors says. It may be destroyed at any time
// before its surroundings; its clients lose their connections then.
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
#include "host/group_host.h"
#include "net/ip_address.h"
#include "net/reactor.h"
#include "net/stream.h"
#include "node/config/config.h"

namespace quorate::server::consul {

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
    std::size_t descriptors = 0;                                        // for connections
    std::function<std::set<ReplicaId>()> connected_peers;               // by their ids in that group
    std::function<std::vector<coord::MemberInfo>()> members = nullptr;  // of a space, which has no table of them
  };

  static bool IsEnabled(const ServeConfig& config);
  // At the addresses that the flags name.
  static Result<std::unique_ptr<Port>> Open(const Context& context);
  // At these; either list may be empty.
  static Result<std::unique_ptr<Port>> Open(const Context& context, const std::vector<ClientAddress>& http,
                                            const std::vector<HostPort>& dns);
  virtual ~Port() = default;

  // What was received elsewhere. An empty answer is not sent.
  virtual void Serve(std::unique_ptr<net::Stream> stream) = 0;
  virtual void ServeDns(std::unique_ptr<net::Stream> stream) = 0;
  virtual std::string AnswerDatagram(std::string_view query, const net::IpAddress& from) = 0;

  virtual std::string Metrics() const = 0;  // in Prometheus's format
};

}  // namespace quorate::server::consul
