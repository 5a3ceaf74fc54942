// Proxy serves the agent's HTTP port by forwarding requests to a server. The server answers /v1/agent requests on
// behalf of the agent's node, and performs all authorization. When the server accepts a registration, Proxy updates
// LocalChecks before it responds to the client. It runs on the agent's thread.
//
// The agent's own token is never attached to a client's request.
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
    std::string default_token;                     // Used for requests without a token.
    std::function<void(ResponseCallback)> reload;  // Reloads the definition files.
    std::function<void()> on_leave;                // Called after the node has been deregistered.
  };

  Proxy(ServerPool& servers, LocalChecks& checks, AgentContext context);

  // OpenHttp forwards reads, and cancels them if the client disconnects. Handle forwards writes, and always completes
  // them, so that LocalChecks misses no registration.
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
