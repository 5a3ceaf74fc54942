// DnsPort serves Consul's DNS interface for one group on this node, over UDP and TCP. It runs on the main thread, and
// may be destroyed at any time before the arguments of its constructor.
#pragma once

#include <list>
#include <string>
#include <vector>

#include "frontend/dns/responder.h"
#include "server/consul/dns/catalog_directory.h"
#include "server/consul/dns/tcp_server.h"
#include "server/consul/dns/udp_server.h"
#include "server/consul/port.h"

namespace quorate::server::consul {

class DnsPort {
 public:
  DnsPort(const Port::Context& context, const frontend::consul::Options& options,
          frontend::consul::AclResolver& authority, env::Pacer& pacer, const frontend::dns::Settings& settings);

  // Listens on `address` for both TCP and UDP. Call this once for each address.
  Status Listen(HostPort address, std::size_t connections_max);
  // These two serve a TCP connection and a UDP query that were received elsewhere. An empty answer must not be sent.
  void Serve(std::unique_ptr<net::Stream> stream, std::size_t connections_max);
  std::string AnswerDatagram(std::string_view query, const net::IpAddress& from);
  std::string Metrics() const;

 private:
  net::Reactor& reactor_;
  env::Pacer& pacer_;
  CatalogDirectory directory_;
  frontend::dns::Responder responder_;
  std::list<DnsTcpServer> tcp_servers_;
  std::list<DnsUdpServer> udp_servers_;
  std::vector<HostPort> tcp_addresses_, udp_addresses_;  // An address that is listed twice is bound once.
};

}  // namespace quorate::server::consul
