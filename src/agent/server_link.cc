#include "agent/server_link.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "frontend/consul/request.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kCallTimeoutNs = 4 * kSecond;

}  // namespace

bool IsHealthReport(const net::HttpReply& reply) {
  return net::FindHeader(reply.headers, "x-consul-reason") != nullptr;
}

bool IsOutage(const Result<net::HttpReply>& reply) {
  if (!reply.ok()) return reply.status().code() != StatusCode::kInvalidArgument;
  if (IsHealthReport(*reply)) return false;
  return reply->status == 503 || (reply->status == 500 && (reply->body.starts_with("No cluster leader") ||
                                                           reply->body.starts_with("leadership lost")));
}

Status StatusOfReply(const Result<net::HttpReply>& reply) {
  if (reply.ok() && reply->status == 200) return Status::Ok();
  const Status status = BodyOf(reply).status();
  return IsOutage(reply) ? Status::Unavailable(status.message()) : status;
}

ServerRequest ServerLink::MakePut(const std::string& path, std::string body, const EntryToken& token) const {
  ServerRequest request = servers_.MakePut(path, std::move(body));
  for (auto& [name, value] : request.http.headers) {
    if (token && name == "x-consul-token") value = *token;
  }
  return request;
}

// The token moves to another header, because the servers ignore the secret of a request that looks forwarded.
ServerRequest ServerLink::AsAgent(ServerRequest request) const {
  for (auto& header : request.http.headers) {
    if (header.first == "x-consul-token") header = {"authorization", "Bearer " + header.second};
  }
  request.http.headers.emplace_back(frontend::consul::kNodeSecretHeader, secret_);
  return request;
}

Result<net::HttpReply> ServerLink::Call(ServerRequest request) {
  request.timeout_ns = std::min(request.timeout_ns, kCallTimeoutNs);
  std::optional<Result<net::HttpReply>> reply;
  const ServerPool::Id id =
      servers_.Send(std::move(request), [&reply](Result<net::HttpReply> result) { reply = std::move(result); });
  while (!reply && !stopping_()) executor_.RunUntil([&] { return reply || stopping_(); }, kSecond / 10);
  if (!reply) {
    servers_.Cancel(id);
    reply = Status::Unavailable("the agent is stopping");
  }
  offline_ = IsOutage(*reply);
  return *std::move(reply);
}

void ServerLink::RunQueued() {
  for (const std::function<void()>& task : std::exchange(queue_, {})) task();
}

}  // namespace quorate::cli::consul
