// DnsUdpServer serves DNS over UDP on the addresses of one host. It receives and sends datagrams in batches, to save
// system calls. It runs on the reactor's thread.
//
// Invariants:
// 1. An answer is sent from the address that the query was sent to, even on a host with several addresses.
// 2. The server yields to the event loop after each batch, and within a slow batch. A flood of queries therefore cannot
//    stall consensus.
// 3. Answers are never queued. If the socket buffer is full, the answer is dropped, as the network might drop it.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/result.h"
#include "env/posix/host_port.h"
#include "frontend/dns/responder.h"
#include "net/reactor.h"

namespace quorate::server::consul {

class DnsUdpServer {
 public:
  DnsUdpServer(net::Reactor& reactor, frontend::dns::Responder& responder);
  // With the second constructor, `handler` answers each query by calling `reply`, possibly later or never. While 1000
  // Reply objects exist, new queries are dropped.
  using Reply = std::function<void(std::string_view answer)>;
  using QueryHandler = std::function<void(std::string_view query, const net::IpAddress& from, Reply reply)>;
  DnsUdpServer(net::Reactor& reactor, QueryHandler handler);
  DnsUdpServer(const DnsUdpServer&) = delete;
  DnsUdpServer& operator=(const DnsUdpServer&) = delete;
  ~DnsUdpServer();

  // `bound` is as for env::ListenOnTcp.
  Status Listen(const env::ListenHost& host, std::uint16_t port, std::vector<env::HostPort>* bound = nullptr);

 private:
  class Socket;

  net::Reactor& reactor_;
  frontend::dns::Responder* const responder_ = nullptr;  // Exactly one of responder_ and handler_ is set.
  const QueryHandler handler_;
  std::vector<std::shared_ptr<Socket>> sockets_;
};

}  // namespace quorate::server::consul
