// Proxy: the agent's port. Every request goes to a server, which answers /v1/agent for the agent's node and judges all
// rights; of registrations that it has accepted, LocalChecks is told before the client.
//
// Owned by the agent, in its thread. Invariant: no client's request is given the agent's own token.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "cli/agent/local_checks.h"
#include "cli/common/consul/server_pool.h"
#include "net/http/http_server.h"

namespace quorate::cli::consul {

class Proxy final : public net::HttpService {
 public:
  using ResponseCallback = std::function<void(net::HttpResponse)>;
  struct AgentContext {
    std::string node;
    std::string default_token;                     // for requests that have none
    std::function<void(ResponseCallback)> reload;  // the files
    std::function<void()> on_leave;                // the node is deregistered
  };

  Proxy(ServerPool& servers, LocalChecks& checks, AgentContext context);

  // A read ends with its client; a write is seen through, so that no registration is missed.
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  void Handle(const net::HttpRequest& request, ResponseCallback done) override;

 private:
  ServerRequest MakeUpstreamRequest(net::HttpRequest request) const;
  Status OnAccepted(const net::HttpRequest& request);

  ServerPool& servers_;
  LocalChecks& checks_;
  const AgentContext context_;
};

}  // namespace quorate::cli::consul
