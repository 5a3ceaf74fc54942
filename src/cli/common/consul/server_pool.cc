#include "cli/common/consul/server_pool.h"

#include <optional>
#include <utility>

#include "base/stable_hash.h"
#include "base/time_units.h"
#include "cli/common/blocking_http.h"
#include "cli/common/output.h"
#include "env/posix/text_file.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kErrorBodyBytesMax = 500;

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
      arguments.token_file.empty() ? std::string() : env::ReadTokenFile(arguments.token_file);
  RETURN_IF_ERROR(token.status());
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  RETURN_IF_ERROR(endpoints.status());
  for (const client::Endpoint& endpoint : *endpoints) {
    if (endpoint.port == 0) return Status::InvalidArgument(endpoint.ToString() + " is not HOST:PORT");
    const auto tls = TlsForHttp1(endpoint.tls);
    RETURN_IF_ERROR(tls.status());
    clients_.emplace_back(reactor_, executor_, env::HostPort{endpoint.host, endpoint.port}, *tls);
  }
  token_ = *token;
  node_ = node;
  if (!node.empty()) current_ = StableHash(node) % clients_.size();  // Spreads agents over the servers.
  return Status::Ok();
}

ServerRequest ServerPool::MakeGet(const std::string& path) const {
  return {{"GET", "/v1/" + path, "", {{"x-consul-token", token_}}}};
}

ServerRequest ServerPool::MakePut(const std::string& path, std::string body, const std::string& token) const {
  return {{"PUT", "/v1/" + path, std::move(body), {{"x-consul-token", token.empty() ? token_ : token}}}};
}

ServerPool::Id ServerPool::Send(ServerRequest request, net::HttpClient::Done done) {
  if (!node_.empty()) request.http.headers.emplace_back("x-quorate-node", node_);
  const Id id = ++last_id_;
  SendTo(id, pending_[id] = {std::move(request), std::move(done)}, current_);
  return id;
}

Result<net::HttpReply> ServerPool::SendAndWait(ServerRequest request) {
  std::optional<Result<net::HttpReply>> reply;
  Send(std::move(request), [&reply](Result<net::HttpReply> result) { reply = std::move(result); });
  while (!reply) executor_.RunUntil([&reply] { return reply.has_value(); }, kSecond);
  return *std::move(reply);
}

void ServerPool::SendTo(Id id, PendingRequest& pending, std::size_t server) {
  pending.server = server;
  pending.call = clients_[server].Send(pending.request.http, {.timeout_ns = pending.request.timeout_ns},
                                       [this, id](Result<net::HttpReply> reply) { OnReply(id, std::move(reply)); });
}

void ServerPool::OnReply(Id id, Result<net::HttpReply> reply) {
  PendingRequest& pending = pending_.at(id);
  if (reply.ok() && !reply->complete) reply = Status::Unavailable("the answer broke off");
  const StatusCode code = reply.status().code();
  const bool no_leader = reply.ok() && reply->status == 500 && reply->body.starts_with("No cluster leader");
  if (no_leader || code == StatusCode::kFailedPrecondition || code == StatusCode::kUnavailable) {
    FailOver(pending.server, id);
    const bool safe_to_retry = pending.request.idempotent || code == StatusCode::kFailedPrecondition;
    if (safe_to_retry && ++pending.failures < clients_.size())
      return SendTo(id, pending, (pending.server + 1) % clients_.size());
    if (!no_leader)
      reply = Status::Unavailable(clients_[pending.server].server().ToString() + ": " + reply.status().message());
  }
  pending_.extract(id).mapped().done(std::move(reply));
}

void ServerPool::FailOver(std::size_t server, Id cause) {
  clients_[server].CloseIdle();
  if (server != current_) return;
  current_ = (current_ + 1) % clients_.size();
  for (auto& [id, pending] : pending_) {
    if (id == cause || pending.server != server || !pending.request.idempotent) continue;
    if (++pending.failures < clients_.size()) SendTo(id, pending, current_);
  }
}

}  // namespace quorate::cli::consul
