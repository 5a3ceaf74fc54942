// Datagrams: DNS over UDP on one address, many questions and answers to a system call.
//
// Made by DnsPort. Thread rule: the reactor's thread. Invariants:
//  1. An answer leaves from the address that was asked, on a host with several too.
//  2. The loop has a turn after each batch, and a batch that takes long is given up: a flood does not stop consensus.
//  3. Nothing is queued here. What the socket does not take is lost, as it might be on the way.
#pragma once

#include <functional>
#include <memory>

#include "base/result.h"
#include "env/posix/host_port.h"
#include "frontend/dns/responder.h"
#include "net/reactor.h"

namespace quorate::server::consul {

class DnsUdpServer {
 public:
  DnsUdpServer(net::Reactor& reactor, frontend::dns::Responder& responder);
  // For who answers later, or never. While a thousand replies are held, questions are dropped.
  using Reply = std::function<void(std::string_view answer)>;
  using QueryHandler = std::function<void(std::string_view query, const net::IpAddress& from, Reply reply)>;
  DnsUdpServer(net::Reactor& reactor, QueryHandler handler);
  DnsUdpServer(const DnsUdpServer&) = delete;
  DnsUdpServer& operator=(const DnsUdpServer&) = delete;
  ~DnsUdpServer();

  Status Listen(const env::HostPort& address);  // once

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace quorate::server::consul
