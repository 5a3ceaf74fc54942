#include "toolkit/consul/server_pool.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "base/hash/stable_hash.h"
#include "base/time_units.h"
#include "client/retry.h"
#include "env/posix/text_file.h"
#include "frontend/consul/input.h"
#include "toolkit/blocking_http.h"
#include "toolkit/interrupt.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kErrorBodyBytesMax = 500;
constexpr std::uint64_t kServerListIntervalNs = 30 * kSecond;

// Returns the TLS context that replaces `context`, which the connection's flags have made and which may be null.
Result<std::shared_ptr<env::TlsContext>> TlsForServer(const ServerPoolArguments& arguments,
                                                      const std::shared_ptr<env::TlsContext>& context) {
  if (arguments.tls) return env::TlsContext::Open(*arguments.tls);
  if (arguments.server_name.empty()) return TlsForHttp1(context);
  if (context == nullptr)
    return Status::InvalidArgument("--server-name needs TLS: give --cacert or https:// addresses");
  env::TlsOptions options = context->options();
  options.http = false;
  options.hosts = env::TlsOptions::Hosts::kNobody;
  options.allowed_host = arguments.server_name;
  return env::TlsContext::Open(std::move(options));
}

}  // namespace

Result<std::string> BodyOf(Result<net::HttpReply> reply) {
  RETURN_IF_ERROR(reply.status());
  if (reply->status == 200) return std::move(reply->body);
  const std::string message =
      std::to_string(reply->status) + " " + Printable(Trim(reply->body).substr(0, kErrorBodyBytesMax));
  if (reply->status == 403) return Status(StatusCode::kPermissionDenied, message);
  return reply->status / 100 == 4 ? Status::InvalidArgument(message) : Status::Internal(message);
}

Status ServerPool::Open(const ServerPoolArguments& arguments, const std::string& node) {
  const Result<std::string> token =
      arguments.token_file.empty() ? arguments.token : env::ReadTokenFile(arguments.token_file);
  RETURN_IF_ERROR(token.status());
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, Endpoints(arguments.connection));
  for (const client::Endpoint& endpoint : endpoints) {
    if (endpoint.port == 0 && env::SocketPathOf(endpoint.host).empty())
      return Status::InvalidArgument(endpoint.ToString() + " is not HOST:PORT");
    const auto tls = TlsForServer(arguments, endpoint.tls);
    RETURN_IF_ERROR(tls.status());
    tls_ = *tls;
    endpoints_.push_back(
        std::make_shared<net::HttpClient>(reactor_, executor_, env::HostPort{endpoint.host, endpoint.port}, tls_));
  }
  arguments_ = arguments;
  token_ = *token;
  node_ = node;
  // The name of an agent's node spreads the agents over the servers.
  const bool runs_backwards = !node.empty() && StableHash(node, /*seed=*/1) % 2 == 1;
  servers_ = client::MemberRotation(
      WithEndpoints(arguments.last_server_list),
      {.first = node.empty() ? 0 : StableHash(node) % endpoints_.size(), .backwards = runs_backwards});
  last_answered_ = servers_.current();
  if (arguments.on_server_list) RequestServerList();
  return Status::Ok();
}

void ServerPool::RequestServerList() {
  Send({{"GET", kServerStatusPath, ""}, 3 * kSecond}, [this](Result<net::HttpReply> reply) {
    const Result<std::string> body = BodyOf(std::move(reply));
    std::vector<env::HostPort> list;
    if (body.ok()) {
      frontend::consul::Input status(*body);
      for (const std::string& text : status["Servers"].List()) {
        if (const Result<env::HostPort> address = env::ParseHostPort(text); address.ok()) list.push_back(*address);
      }
    }
    std::ranges::sort(list, {}, &env::HostPort::ToString);
    if (std::exchange(server_list_, list) != list && !list.empty()) {
      const std::vector<Server> all = WithEndpoints(list);
      servers_.Assign(all, *std::ranges::find(all, list[StableHash(node_) % list.size()], &net::HttpClient::server));
      arguments_.on_server_list(list);
    }
    // While a cluster is starting, its servers do not know each other yet.
    list_timer_.Set(list.size() < 3 ? 2 * kSecond : kServerListIntervalNs, [this] { RequestServerList(); });
  });
}

void ServerPool::AddHint(const env::HostPort& address) {
  constexpr std::size_t kServersMax = 64;
  if (!server_list_.empty() || std::ranges::count(servers_.members(), address, &net::HttpClient::server) != 0) return;
  std::vector<Server> all = servers_.size() < endpoints_.size() + kServersMax ? servers_.members() : endpoints_;
  all.push_back(std::make_shared<net::HttpClient>(reactor_, executor_, address, tls_));
  servers_.Assign(std::move(all), servers_.current());
  list_timer_.Set(0, [this] { RequestServerList(); });
}

// The endpoints stay in the pool, because their names may lead to the servers after all known addresses have changed.
std::vector<ServerPool::Server> ServerPool::WithEndpoints(const std::vector<env::HostPort>& list) const {
  const std::vector<Server>& before = servers_.members();
  std::vector<Server> all = endpoints_;
  for (const env::HostPort& address : list) {
    if (std::ranges::find(all, address, &net::HttpClient::server) != all.end()) continue;
    const auto known = std::ranges::find(before, address, &net::HttpClient::server);
    all.push_back(known != before.end() ? *known
                                        : std::make_shared<net::HttpClient>(reactor_, executor_, address, tls_));
  }
  return all;
}

ServerRequest ServerPool::MakeGet(const std::string& path) const {
  return {{"GET", "/v1/" + path, "", {{"x-consul-token", token_}}}};
}

ServerRequest ServerPool::MakePut(const std::string& path, std::string body, const std::string& token) const {
  return {{"PUT", "/v1/" + path, std::move(body), {{"x-consul-token", token.empty() ? token_ : token}}}};
}

ServerPool::Id ServerPool::Send(ServerRequest request, net::HttpClient::Done done) {
  if (!node_.empty()) request.http.headers.emplace_back("x-quorate-node", node_);
  request.http.headers.insert(request.http.headers.begin(), arguments_.headers.begin(), arguments_.headers.end());
  const Id id = ++last_id_;
  Server server = request.needs_quorum ? servers_.current() : last_answered_;
  SendTo(id, pending_[id] = {std::move(request), std::move(done)}, std::move(server));
  return id;
}

Result<net::HttpReply> ServerPool::SendAndWait(const ServerRequest& request) {
  constexpr int kTooManyRequests = 429;
  client::Retry retry({.pause = std::chrono::milliseconds(100),
                       .timeout = std::chrono::nanoseconds(kLimitWaitNs),
                       .stop = Interrupted});
  for (;;) {
    std::optional<Result<net::HttpReply>> reply;
    Send(request, [&reply](Result<net::HttpReply> result) { reply = std::move(result); });
    while (!reply) executor_.RunUntil([&reply] { return reply.has_value(); }, kSecond);
    const bool is_limited = reply->ok() && (*reply)->status == kTooManyRequests;
    if (is_limited) ReportWaitForLimit();
    if (!is_limited || !retry.Pause()) return *std::move(reply);
  }
}

void ServerPool::SendTo(Id id, PendingRequest& pending, Server server) {
  pending.call.reset();
  pending.server = std::move(server);
  pending.call = pending.server->Send(
      pending.request.http, {.timeout_ns = pending.request.timeout_ns, .new_connection_ns = new_connection_ns_},
      [this, id](Result<net::HttpReply> reply) { OnReply(id, std::move(reply)); }, pending.request.streams);
}

void ServerPool::OnReply(Id id, Result<net::HttpReply> reply) {
  PendingRequest& pending = pending_.at(id);
  if (reply.ok() && !reply->complete) reply = Status::Unavailable("the answer broke off");
  if (reply.ok()) last_answered_ = pending.server;
  const StatusCode code = reply.status().code();
  const bool no_leader = reply.ok() && reply->status == 500 && reply->body.starts_with("No cluster leader");
  if (on_attempt) on_attempt(no_leader || !reply.ok());
  if (no_leader || code == StatusCode::kFailedPrecondition || code == StatusCode::kUnavailable) {
    FailOver(pending.server, id);
    const bool safe_to_retry = pending.request.idempotent || code == StatusCode::kFailedPrecondition;
    if (safe_to_retry && ++pending.failures < servers_.size())
      return SendTo(id, pending, servers_.After(pending.server));
    const bool may_have_moved = !no_leader && pending.failures >= servers_.size() && !server_list_.empty();
    if (may_have_moved) {
      server_list_.clear();
      list_timer_.Set(kSecond, [this] { RequestServerList(); });
    }
    if (!no_leader) reply = Status::Unavailable(pending.server->server().ToString() + ": " + reply.status().message());
  }
  pending_.extract(id).mapped().done(std::move(reply));
}

void ServerPool::FailOver(const Server& server, Id cause) {
  server->CloseIdle();
  if (server != servers_.current()) return;
  servers_.FailOver();  // The pause does not apply, because a request fails after one round.
  for (auto& [id, pending] : pending_) {
    if (id == cause || pending.server != server || !pending.request.idempotent || !pending.request.needs_quorum)
      continue;
    if (++pending.failures < servers_.size()) SendTo(id, pending, servers_.current());
  }
}

}  // namespace quorate::cli::consul
