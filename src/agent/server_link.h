// ServerLink orders the agent's changes to the catalog, and tracks whether the servers have a quorum. It runs on the
// agent's thread.
//
// The agent's main loop sends one change at a time, whether a client asked for it or AntiEntropy did. A comparison with
// the catalog therefore never sees a registration that the servers have accepted and the agent has not yet recorded.
#pragma once

#include <deque>
#include <functional>
#include <string>

#include "agent/agent_state.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

// Returns true if the status code describes the health of a service, rather than the success of the request.
bool IsHealthReport(const net::HttpReply& reply);
// Returns true if no server was reached, or if the server has no quorum.
bool IsOutage(const Result<net::HttpReply>& reply);
// Like BodyOf, but every outage is UNAVAILABLE.
Status StatusOfReply(const Result<net::HttpReply>& reply);

class ServerLink {
 public:
  ServerLink(env::AsioExecutor& executor, ServerPool& servers, std::function<bool()> stopping)
      : executor_(executor), servers_(servers), stopping_(std::move(stopping)) {}

  ServerPool& servers() { return servers_; }
  ServerRequest MakePut(const std::string& path, std::string body, const EntryToken& token) const;
  // Adds the node's secret (frontend/consul/agent_identity.h). Never use it for a request that a client has made.
  ServerRequest AsAgent(ServerRequest request) const;
  void set_secret(std::string secret) { secret_ = std::move(secret); }
  // Runs the event loop until the reply arrives or the agent stops, and updates offline(). Only for the main loop.
  Result<net::HttpReply> Call(ServerRequest request);

  bool stopping() const { return stopping_(); }
  bool offline() const { return offline_; }
  void SetOffline() { offline_ = true; }

  void Enqueue(std::function<void()> task) { queue_.push_back(std::move(task)); }  // The task may use Call.
  bool has_queued() const { return !queue_.empty(); }
  void RunQueued();  // Runs the tasks that are queued now. Only for the main loop.

 private:
  env::AsioExecutor& executor_;
  ServerPool& servers_;
  const std::function<bool()> stopping_;
  std::string secret_;
  bool offline_ = false;
  std::deque<std::function<void()>> queue_;
};

}  // namespace quorate::cli::consul
