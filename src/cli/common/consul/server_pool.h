// ServerPool sends Consul HTTP API requests to one of several servers. It uses a server until that server fails or has
// no leader, and then moves to the next. It runs on the executor's thread.
//
// Invariants:
// 1. A request is retried on another server only if it is idempotent, or if the first server cannot have received it.
// 2. On a failover, the pending idempotent requests move too, so that no blocking query waits for a dead server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/common/connection.h"
#include "env/posix/asio_executor.h"
#include "net/client/http_client.h"

namespace quorate::cli::consul {

struct ServerPoolArguments {
  ConnectionArguments connection;  // The endpoints and TLS settings.
  std::string token_file;
};

struct ServerRequest {
  net::HttpRequest http;
  std::uint64_t timeout_ns = 15 * kSecond;  // Applies to each attempt.
  bool idempotent = true;
};

// Returns the body of a 200 response. Any other status becomes an error with the server's message: PERMISSION_DENIED
// for 403, INVALID_ARGUMENT for another 4xx, and INTERNAL otherwise.
Result<std::string> BodyOf(Result<net::HttpReply> reply);

class ServerPool {
 public:
  using Id = std::uint64_t;

  ServerPool(env::AsioExecutor& executor, net::Reactor& reactor) : executor_(executor), reactor_(reactor) {}
  // Call once, before any other method. If `node` is not empty, all requests are made on behalf of that agent's node.
  Status Open(const ServerPoolArguments& arguments, const std::string& node = {});

  // `path` is relative to /v1/. Unless `token` is given, the request uses the token from the token file.
  ServerRequest MakeGet(const std::string& path) const;
  ServerRequest MakePut(const std::string& path, std::string body, const std::string& token = {}) const;

  // Calls `done` once with the final result, unless the request is cancelled first.
  Id Send(ServerRequest request, net::HttpClient::Done done);
  void Cancel(Id id) { pending_.erase(id); }
  // Runs the event loop until the result arrives. Do not call it from a handler.
  Result<net::HttpReply> SendAndWait(ServerRequest request);

 private:
  struct PendingRequest {
    ServerRequest request;
    net::HttpClient::Done done;
    std::size_t server = 0, failures = 0;
    std::unique_ptr<net::HttpClient::Call> call = nullptr;
  };

  void SendTo(Id id, PendingRequest& pending, std::size_t server);
  void OnReply(Id id, Result<net::HttpReply> reply);
  void FailOver(std::size_t server, Id cause);

  env::AsioExecutor& executor_;
  net::Reactor& reactor_;
  std::string token_, node_;
  std::vector<net::HttpClient> clients_;
  std::size_t current_ = 0;
  std::map<Id, PendingRequest> pending_;
  Id last_id_ = 0;
};

}  // namespace quorate::cli::consul
