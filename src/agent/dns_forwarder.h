// DnsForwarder serves the agent's DNS ports, over UDP and TCP. It runs on the agent's thread.
//
// A query in Consul's domain goes to a server, together with the agent's settings and token
// (server/consul/dns/forwarded_queries.h). The recursors resolve other names, reverse names that the catalog does not
// know, and the targets of CNAME and SRV records. If nobody answers, the response comes from DnsCache, or is SERVFAIL.
#pragma once

#include <cstddef>
#include <list>
#include <string>

#include "agent/agent_tokens.h"
#include "agent/dns/dns_cache.h"
#include "agent/dns/recursors.h"
#include "agent/server_link.h"
#include "env/pacer.h"
#include "env/posix/posix_clock.h"
#include "frontend/dns/amplification_limiter.h"
#include "server/consul/dns/tcp_server.h"
#include "server/consul/dns/udp_server.h"

namespace quorate::cli::consul {

class DnsForwarder {
 public:
  DnsForwarder(env::AsioExecutor& executor, net::Reactor& reactor, ServerLink& link, const AgentState& state,
               const AgentTokens& tokens);

  Status Listen(const AgentArguments& arguments);     // Call once.
  Status Configure(const AgentArguments& arguments);  // Replaces the settings and the recursors, unless it fails.
  void RefreshCache();                                // Call it a few times a second.

 private:
  using Reply = server::consul::DnsUdpServer::Reply;

  void Answer(const std::string& message, const net::IpAddress& from, bool over_tcp, const Reply& reply);
  void AskServersOrCache(const DnsCache::Lookup& lookup, Recursors::Done done);
  void AskServers(const DnsCache::Lookup& lookup, Recursors::Done done);
  void AskRecursors(const std::string& message, bool over_tcp, Recursors::Done done);
  void CompleteWithRecursors(const std::string& message, const std::string& response, bool over_tcp,
                             const Recursors::Done& done);
  std::string MakeEmptyResponse(const std::string& message, const frontend::dns::ResponseSummary& summary) const;

  net::Reactor& reactor_;
  ServerLink& link_;
  const AgentState& state_;
  const AgentTokens& tokens_;
  frontend::dns::Settings settings_;
  frontend::dns::ForwardedSettings forwarded_settings_;
  frontend::dns::AmplificationLimiter limiter_;
  Recursors recursors_;
  bool uses_cache_ = false;
  DnsCache cache_;
  env::PosixClock clock_;
  env::Pacer pacer_;
  // These count separately, so that slow recursors cannot keep Consul's own names from resolving.
  std::size_t at_servers_ = 0, at_recursors_ = 0;
  std::list<server::consul::DnsTcpServer> tcp_servers_;
  std::list<server::consul::DnsUdpServer> udp_servers_;
};

}  // namespace quorate::cli::consul
