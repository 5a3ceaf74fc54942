#include "cli/common/consul/servers.h"

#include <optional>
#include <utility>

#include "base/scatter.h"
#include "cli/common/output.h"
#include "env/posix/text_file.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kErrorBodyBytesMax = 500;

Result<std::shared_ptr<env::TlsContext>> ForHttp1(const std::shared_ptr<env::TlsContext>& tls) {
  if (tls == nullptr) return tls;
  env::TlsOptions options = tls->options();
  options.http = false;  // it would agree on HTTP/2
  return env::TlsContext::Open(std::move(options));
}

}  // namespace

Result<std::string> BodyOf(Result<net::HttpReply> reply) {
  RETURN_IF_ERROR(reply.status());
  if (reply->status == 200) return std::move(reply->body);
  const std::string words =
      std::to_string(reply->status) + " " + Printable(Trim(reply->body).substr(0, kErrorBodyBytesMax));
  if (reply->status == 403) return Status(StatusCode::kPermissionDenied, words);
  return reply->status / 100 == 4 ? Status::InvalidArgument(words) : Status::Internal(words);
}

Status Servers::Open(const ServersArguments& arguments, const std::string& node) {
  const Result<std::string> token =
      arguments.token_file.empty() ? std::string() : env::ReadTokenFile(arguments.token_file);
  RETURN_IF_ERROR(token.status());
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  RETURN_IF_ERROR(endpoints.status());
  for (const client::Endpoint& endpoint : *endpoints) {
    if (endpoint.port == 0) return Status::InvalidArgument(endpoint.ToString() + " is not HOST:PORT");
    const auto tls = ForHttp1(endpoint.tls);
    RETURN_IF_ERROR(tls.status());
    clients_.emplace_back(reactor_, executor_, env::HostPort{endpoint.host, endpoint.port}, *tls);
  }
  token_ = *token;
  node_ = node;
  if (!node.empty()) current_ = Scatter(node) % clients_.size();  // agents have the same list
  return Status::Ok();
}

Question Servers::Get(const std::string& path) const {
  return {{"GET", "/v1/" + path, "", {{"x-consul-token", token_}}}};
}

Question Servers::Put(const std::string& path, std::string body, const std::string& token) const {
  return {{"PUT", "/v1/" + path, std::move(body), {{"x-consul-token", token.empty() ? token_ : token}}}};
}

Servers::Id Servers::Send(Question question, net::HttpClient::Done done) {
  if (!node_.empty()) question.request.headers.emplace_back("x-quorate-node", node_);
  const Id id = ++last_id_;
  Send(id, open_[id] = {std::move(question), std::move(done)}, current_);
  return id;
}

Result<net::HttpReply> Servers::Await(Question question) {
  std::optional<Result<net::HttpReply>> reply;
  Send(std::move(question), [&reply](Result<net::HttpReply> got) { reply = std::move(got); });
  while (!reply) executor_.RunUntil([&reply] { return reply.has_value(); }, kNsPerSecond);
  return *std::move(reply);
}

void Servers::Send(Id id, PendingRequest& pending, std::size_t server) {
  pending.server = server;
  pending.call = clients_[server].Send(pending.question.request, {.timeout_ns = pending.question.timeout_ns},
                                    [this, id](Result<net::HttpReply> reply) { OnReply(id, std::move(reply)); });
}

void Servers::OnReply(Id id, Result<net::HttpReply> reply) {
  PendingRequest& pending = open_.at(id);
  if (reply.ok() && !reply->whole) reply = Status::Unavailable("the answer broke off");
  const StatusCode code = reply.status().code();
  const bool cut_off = reply.ok() && reply->status == 500 && reply->body.starts_with("No cluster leader");
  if (cut_off || code == StatusCode::kFailedPrecondition || code == StatusCode::kUnavailable) {
    GiveUp(pending.server, id);
    const bool harmless = pending.question.repeatable || code == StatusCode::kFailedPrecondition;
    if (harmless && ++pending.failures < clients_.size()) return Send(id, pending, (pending.server + 1) % clients_.size());
    if (!cut_off)
      reply = Status::Unavailable(clients_[pending.server].server().ToString() + ": " + reply.status().message());
  }
  open_.extract(id).mapped().done(std::move(reply));
}

void Servers::GiveUp(std::size_t server, Id cause) {
  clients_[server].CloseIdle();
  if (server != current_) return;
  current_ = (current_ + 1) % clients_.size();
  for (auto& [id, pending] : open_) {
    if (id == cause || pending.server != server || !pending.question.repeatable) continue;
    if (++pending.failures < clients_.size()) Send(id, pending, current_);
  }
}

}  // namespace quorate::cli::consul
