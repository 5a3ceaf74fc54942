// Proxy serves the agent's HTTP port by forwarding requests to a server, which answers /v1/agent requests on behalf of
// the agent's node. It runs on the agent's thread.
//
// When a server accepts a registration, Proxy stores it before it responds. During an outage, Proxy stores
// registrations and TTL updates for AntiEntropy to send later, and lists the local entries, if TokenRights knows the
// caller's token. A change is always authorized against the local entries too, because the catalog may lack some.
//
// The health of the local services and the metrics of a client are answered without a server, unless the token is due
// for verification. Other reads fall back to LocalReads or ResponseCache if no server answers within half a second.
//
// The agent's own token is never attached to a client's request. The servers do not know the recovery token, so Proxy
// authorizes that token's requests alone.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/agent_tokens.h"
#include "agent/anti_entropy.h"
#include "agent/local_reads.h"
#include "agent/response_cache.h"
#include "agent/token_rights.h"
#include "env/posix/posix_clock.h"
#include "frontend/consul/telemetry.h"
#include "net/http/http_server.h"

namespace quorate::cli::consul {

class Proxy final : public net::HttpService {
 public:
  using ResponseCallback = std::function<void(net::HttpResponse)>;
  struct Context {
    ServerLink& link;
    const AgentState& state;
    LocalChecks& checks;
    Registry& registry;
    AntiEntropy& anti_entropy;
    TokenRights& rights;
    std::string node;
    const AgentTokens& tokens;
    std::function<void(ResponseCallback)> reload;  // Reloads the definition files.
    // Leaves the cluster and stops the agent. It runs in the main loop. It gets the caller's token, or nullopt if the
    // caller may write the agent.
    std::function<Status(const EntryToken&)> leave;
    std::function<Status(const std::string& kind, const std::string& token)> set_token;  // Runs in the main loop.
    const AgentArguments& arguments;
    env::Executor& executor;
  };

  explicit Proxy(Context context);

  // OpenHttp forwards reads, and cancels them if the client disconnects. Handle forwards writes, and always completes
  // them, so that the agent misses no registration.
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  bool StreamsBody(const net::HttpRequest& head) const override {
    return frontend::consul::IsSnapshotRequest(head, "PUT");
  }
  void Handle(const net::HttpRequest& request, ResponseCallback done) override;

  std::function<Status(const std::string& address)> join;  // Runs in the main loop. If null, a server answers instead.

 private:
  struct ClientRequest {
    std::string path = {};                  // Empty if the request is malformed, so that only a server answers it.
    frontend::consul::Request parsed = {};  // Has a body only below /v1/agent/.
    ServerRequest upstream;
    ResponseCallback done;
    ResponseCache::Query cache_query = {};
    bool answered = false;
    bool refreshes_cache = false;  // The read stays in flight after its client has got a cached response.
  };
  using RequestPtr = std::shared_ptr<ClientRequest>;
  class ForwardedRead;

  RequestPtr Prepare(const net::HttpRequest& http, ResponseCallback done) const;
  bool OwnsAnswer(const ClientRequest& request) const;
  std::optional<net::HttpResponse> ReadLocally(const ClientRequest& request, const frontend::consul::Rights* rights);
  std::optional<net::HttpResponse> ReadWithoutServers(const ClientRequest& request, bool outage);
  void OnSlowRead(ClientRequest& request);
  void OnReadReply(ClientRequest& request, Result<net::HttpReply> reply);
  void StartChange(const RequestPtr& request, const LocalChange& change);
  void ForwardChange(const ClientRequest& request, const LocalChange& change);
  std::optional<net::HttpResponse> ChangeLocally(const ClientRequest& request, const LocalChange& change);
  void UpdateCheck(const RequestPtr& request, const EntryKey& key, const CheckResult& result);
  void Reload(const RequestPtr& request);
  Status AuthorizeAgentWrite(const ClientRequest& request);
  void Join(const ClientRequest& request);
  void Leave(const ClientRequest& request);
  void SetToken(const ClientRequest& request);
  void SetAuthorizedToken(const ClientRequest& request);
  bool HasRecoveryToken(const ClientRequest& request) const {
    return context_.rights.IsRecoveryToken(request.parsed.token);
  }

  const Context context_;
  const LocalReads reads_;
  ResponseCache cache_;
  int cache_refreshes_ = 0;
  env::PosixClock clock_;
  frontend::consul::Telemetry telemetry_{clock_};
  std::optional<net::HttpResponse> last_self_;  // The last response to /v1/agent/self.
};

}  // namespace quorate::cli::consul
