// DnsTcpServer serves DNS over TCP on one address (RFC 7766). A connection carries any number of length-prefixed
// messages. The server runs on the reactor's thread.
//
// Invariants:
// 1. A connection buffers at most one answer. No more input is read until that answer has been sent.
// 2. A connection is closed after ten seconds without a complete query.
// 3. If there are more than `connections_max` connections, the one that has been idle longest is closed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "base/result.h"
#include "env/pacer.h"
#include "env/posix/host_port.h"
#include "frontend/dns/responder.h"
#include "net/reactor.h"
#include "net/stream.h"

namespace quorate::net {
class Acceptor;
}

namespace quorate::server::consul {

class DnsTcpServer {
 public:
  DnsTcpServer(net::Reactor& reactor, frontend::dns::Responder& responder, env::Pacer& pacer,
               std::size_t connections_max);
  // With this constructor, `handler` answers each query by calling `reply` once, possibly later. An empty answer closes
  // the connection.
  using Reply = std::function<void(std::string_view answer)>;
  using QueryHandler = std::function<void(std::string_view query, const net::IpAddress& from, Reply reply)>;
  DnsTcpServer(net::Reactor& reactor, QueryHandler handler, env::Pacer& pacer, std::size_t connections_max);
  DnsTcpServer(const DnsTcpServer&) = delete;
  DnsTcpServer& operator=(const DnsTcpServer&) = delete;
  ~DnsTcpServer();

  // Call at most once. Returns the bound port. `bound` is as for env::ListenOnTcp.
  Result<std::uint16_t> Listen(const env::HostPort& address, std::vector<env::HostPort>* bound = nullptr);
  void Serve(std::unique_ptr<net::Stream> stream, const net::IpAddress& from);

 private:
  class Connection;

  net::Reactor& reactor_;
  const QueryHandler handler_;
  env::Pacer& pacer_;
  const std::size_t connections_max_;
  std::shared_ptr<net::Acceptor> acceptor_;
  std::list<std::shared_ptr<Connection>> connections_;  // Least recently active first.
};

}  // namespace quorate::server::consul
