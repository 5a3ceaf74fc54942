// Streams: DNS over TCP on one address (RFC 7766): messages behind their lengths, any number on a connection.
//
// Made by DnsPort. Thread rule: the reactor's thread. Invariants:
//  1. A connection holds one answer; while its client does not take that, nothing is read.
//  2. One that has brought no whole question for ten seconds is closed; so is the longest idle when room is needed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>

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
  DnsTcpServer(const DnsTcpServer&) = delete;
  DnsTcpServer& operator=(const DnsTcpServer&) = delete;
  ~DnsTcpServer();

  Result<std::uint16_t> Listen(const env::HostPort& address);  // once; the port
  void Serve(std::unique_ptr<net::Stream> stream, const net::IpAddress& from);

 private:
  class Connection;

  net::Reactor& reactor_;
  frontend::dns::Responder& responder_;
  env::Pacer& pacer_;
  const std::size_t connections_max_;
  std::shared_ptr<net::Acceptor> acceptor_;
  std::list<std::shared_ptr<Connection>> connections_;  // the longest idle first
};

}  // namespace quorate::server::consul
