// ServerPool sends Consul HTTP API requests to one of several servers. It uses a server until that server fails or has
// no leader, and then moves to the next. It runs on the executor's thread.
//
// Invariants:
// 1. A request is retried on another server only if it is idempotent, or if the first server cannot have received it.
// 2. On a failover, the pending idempotent requests move too, so that no blocking query waits for a dead server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/quantities.h"
#include "base/time_units.h"
#include "client/member_rotation.h"
#include "env/posix/asio_executor.h"
#include "env/scoped_timer.h"
#include "net/client/http_client.h"
#include "toolkit/connection.h"

namespace quorate::cli::consul {

struct ServerPoolArguments {
  ConnectionArguments connection;  // The endpoints and TLS settings.
  std::string token_file;
  std::string token;        // Used if there is no file.
  std::string server_name;  // If set, a server's certificate must name this host, instead of the address dialed.
  std::optional<env::TlsOptions> tls;  // If set, replaces all other TLS settings.
  net::HttpHeaders headers;            // Added to each request.
  // If set, the pool regularly gets the list of servers from kServerStatusPath, uses those servers besides the
  // endpoints, and passes each list to this function.
  std::function<void(const std::vector<env::HostPort>&)> on_server_list;
  std::vector<env::HostPort> last_server_list;  // Used after the endpoints, until a server sends a list.
};

// Served by `consul agent -server` (agent/server/lan_port.h).
inline constexpr char kServerStatusPath[] = "/v1/internal/server";

struct ServerRequest {
  net::HttpRequest http;
  std::uint64_t timeout_ns = 15 * kSecond;  // Applies to each attempt.
  bool idempotent = true;
  bool needs_quorum =
      true;  // If false, the request goes first to the server that answered last, with or without a leader.
  net::HttpStreams streams = {};
};

// Returns the body of a 200 response. Any other status becomes an error with the server's message: PERMISSION_DENIED
// for 403, INVALID_ARGUMENT for another 4xx, and INTERNAL otherwise.
Result<std::string> BodyOf(Result<net::HttpReply> reply);

class ServerPool {
 public:
  using Id = std::uint64_t;

  ServerPool(env::AsioExecutor& executor, net::Reactor& reactor)
      : executor_(executor), reactor_(reactor), list_timer_(executor) {}
  // Call once, before any other method. If `node` is not empty, all requests are made on behalf of that agent's node.
  Status Open(const ServerPoolArguments& arguments, const std::string& node = {});

  void set_token(std::string token) { token_ = std::move(token); }  // Replaces the token from the token file.
  // Gives each attempt that needs a new connection this much more time.
  void set_new_connection_ns(std::uint64_t ns) { new_connection_ns_ = ns; }
  // These two need `on_server_list`. The list is empty unless a server has answered the latest request for it.
  const std::vector<env::HostPort>& reached_servers() const { return server_list_; }
  void AddHint(const env::HostPort& address);  // If no server is reached, tries this address too.

  // `path` is relative to /v1/. Unless `token` is given, the request uses the token from the token file.
  ServerRequest MakeGet(const std::string& path) const;
  ServerRequest MakePut(const std::string& path, std::string body, const std::string& token = {}) const;

  // Calls `done` once with the final result, unless the request is cancelled first.
  Id Send(ServerRequest request, net::HttpClient::Done done);
  void StopRetrying(Id id) { pending_.at(id).request.idempotent = false; }
  void Cancel(Id id) { pending_.erase(id); }
  // Runs the event loop until the result arrives, and waits for a rate limit. Do not call it from a handler.
  Result<net::HttpReply> SendAndWait(const ServerRequest& request);

  std::function<void(bool failed)> on_attempt;  // If set, called whenever an attempt to reach a server has ended.

 private:
  using Server = std::shared_ptr<net::HttpClient>;  // Pending requests keep a server that is no longer listed.
  struct PendingRequest {
    ServerRequest request;
    net::HttpClient::Done done;
    Server server = nullptr;
    std::size_t failures = 0;
    std::unique_ptr<net::HttpClient::Call> call = nullptr;
  };

  void SendTo(Id id, PendingRequest& pending, Server server);
  void OnReply(Id id, Result<net::HttpReply> reply);
  void FailOver(const Server& server, Id cause);
  void RequestServerList();
  std::vector<Server> WithEndpoints(const std::vector<env::HostPort>& list) const;

  env::AsioExecutor& executor_;
  net::Reactor& reactor_;
  ServerPoolArguments arguments_;
  std::string token_, node_;
  std::shared_ptr<env::TlsContext> tls_;  // For the servers that are not among the endpoints.
  std::vector<Server> endpoints_;
  client::MemberRotation<Server> servers_;
  Server last_answered_;
  std::vector<env::HostPort> server_list_;
  std::map<Id, PendingRequest> pending_;
  Id last_id_ = 0;
  std::uint64_t new_connection_ns_ = 0;
  env::ScopedTimer list_timer_;
};

}  // namespace quorate::cli::consul
