// Servers: Consul's HTTP API at several addresses. One is asked as long as it answers, then the next.
//
// Used by the agent and by the import. Thread rule: the executor's thread. Invariants:
//  1. A request goes to another server only if the first cannot have had it, or if it does no harm twice.
//  2. When a server is given up, such requests leave it too: no blocking query waits out its time on a dead host.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/quantities.h"
#include "cli/common/connection.h"
#include "env/posix/asio_executor.h"
#include "net/client/http_client.h"

namespace quorate::cli::consul {

struct ServerPoolArguments {
  ConnectionArguments connection;  // its endpoints and TLS
  std::string token_file;
};

struct ServerRequest {
  net::HttpRequest http;
  std::uint64_t timeout_ns = 15 * kNsPerSecond;  // at each server
  bool idempotent = true;
};

// The body of a 200. Any other answer fails with the server's words: a 4xx as INVALID_ARGUMENT or PERMISSION_DENIED.
Result<std::string> BodyOf(Result<net::HttpReply> reply);

class ServerPool {
 public:
  using Id = std::uint64_t;

  ServerPool(env::AsioExecutor& executor, net::Reactor& reactor) : executor_(executor), reactor_(reactor) {}
  // Once. `node`, if there is one, is the agent in whose name all is asked.
  Status Open(const ServerPoolArguments& arguments, const std::string& node = {});

  // Of what follows /v1/. The empty token is that of the file.
  ServerRequest MakeGet(const std::string& path) const;
  ServerRequest MakePut(const std::string& path, std::string body, const std::string& token = {}) const;

  Id Send(ServerRequest request, net::HttpClient::Done done);
  void Cancel(Id id) { pending_.erase(id); }
  Result<net::HttpReply> SendAndWait(ServerRequest request);  // turns the loop meanwhile; not from a handler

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
