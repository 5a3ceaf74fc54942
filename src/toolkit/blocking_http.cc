#include "toolkit/blocking_http.h"

#include <utility>

#include "base/reason.h"
#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "env/posix/tcp_dial.h"

namespace quorate::cli {

Result<std::shared_ptr<env::TlsContext>> TlsForHttp1(const std::shared_ptr<env::TlsContext>& tls) {
  if (tls == nullptr) return tls;
  env::TlsOptions options = tls->options();
  options.http = false;  // Otherwise ALPN would negotiate HTTP/2.
  return env::TlsContext::Open(std::move(options));
}

Result<net::HttpReply> SendHttp(const client::Endpoint& endpoint, net::HttpRequest request, double timeout_seconds,
                                std::size_t body_bytes_max, net::HttpStreams streams) {
  const auto tls = TlsForHttp1(endpoint.tls);
  RETURN_IF_ERROR(tls.status());
  if (endpoint.host.starts_with(env::kSocketFileScheme)) request.headers.emplace_back("host", "localhost");
  request.headers.emplace_back("connection", "close");

  env::AsioExecutor executor;
  net::Reactor reactor(executor.context());
  net::HttpClient http(reactor, executor, {endpoint.host, endpoint.port}, *tls);
  const std::uint64_t timeout_ns = SecondsToNs(timeout_seconds);
  std::optional<Result<net::HttpReply>> reply;
  const auto call = http.Send(
      request, {timeout_ns, timeout_ns, body_bytes_max},
      [&reply](Result<net::HttpReply> result) { reply = std::move(result); }, std::move(streams));
  while (!reply) executor.RunUntil([&reply] { return reply.has_value(); }, kSecond);
  if (reply->ok()) return *std::move(reply);

  if (const std::string_view received = call->first_bytes(); !received.empty())
    return Status::DataLoss(std::string(received.substr(0, received.find('\r'))));
  const Status failure = reply->status();
  const bool tls_failed = *tls != nullptr && call->connected() && failure.reason() != Reason::kHttpTimedOut;
  return Status(tls_failed ? StatusCode::kUnauthenticated : StatusCode::kUnavailable, failure.message());
}

std::optional<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path) {
  Result<net::HttpReply> reply = SendHttp(endpoint, {"GET", path, ""});
  return reply.ok() ? std::optional(std::move(reply->body)) : std::nullopt;
}

Status ProbePort(const client::Endpoint& endpoint, double timeout_seconds) {
  env::AsioExecutor executor;
  std::optional<Status> status;
  const auto dial = env::TcpDial::Start(
      executor.context(), executor, {endpoint.host, endpoint.port}, SecondsToNs(timeout_seconds),
      [&status](env::TcpDial::Outcome outcome, const boost::asio::ip::tcp::socket&, const std::string& error) {
        const bool is_refused = outcome == env::TcpDial::Outcome::kRefused;
        const Status failure(is_refused ? StatusCode::kFailedPrecondition : StatusCode::kUnavailable, error);
        status = outcome == env::TcpDial::Outcome::kConnected ? Status::Ok() : failure;
      });
  while (!status) executor.RunUntil([&status] { return status.has_value(); }, kSecond);
  return *status;
}

}  // namespace quorate::cli
