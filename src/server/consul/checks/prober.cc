#include "server/consul/checks/prober.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/time_units.h"
#include "base/utf8.h"
#include "env/posix/tcp_dial.h"
#include "env/scoped_timer.h"
#include "frontend/consul/parse.h"
#include "net/client/http_client.h"
#include "server/consul/checks/grpc_health.h"
#include "server/consul/checks/network_policy.h"
#include "server/consul/checks/socket_probes.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

using coord::consul::kCritical;
using coord::consul::kPassing;

constexpr std::uint64_t kProbeTimeoutNs = 10 * kSecond;
constexpr std::uint64_t kProbeTimeoutNsMax = 3600 * kSecond;
constexpr std::int64_t kProbeOutputBytes = 4096;
constexpr int kTooManyRequests = 429;
constexpr int kRedirectsMax = 10;  // As in Go, the tenth redirect is not followed.

// The probe dials a resolved IP address, but the certificate must be verified against the host name.
class ServerNameTlsContext final : public env::TlsContext {
 public:
  ServerNameTlsContext(std::shared_ptr<env::TlsContext> context, std::string name)
      : context_(std::move(context)), name_(std::move(name)) {}
  const env::TlsOptions& options() const override { return context_->options(); }
  std::unique_ptr<env::TlsSession> Accept(env::TlsWire& wire) override { return context_->Accept(wire); }
  std::unique_ptr<env::TlsSession> Dial(env::TlsWire& wire, const std::string&) override {
    return context_->Dial(wire, name_);
  }

 private:
  const std::shared_ptr<env::TlsContext> context_;
  const std::string name_;
};

const char* HealthFromHttpStatus(int status) {
  if (status == kTooManyRequests) return coord::consul::kWarning;
  return status / 100 == 2 ? kPassing : kCritical;
}

}  // namespace

class Prober::ProbeImpl final : public Probe {
 public:
  ProbeImpl(Prober& prober, const coord::consul::CheckDefinition& definition, Done done)
      : prober_(prober),
        done_(std::move(done)),
        server_name_(frontend::consul::ServerNameOf(definition)),
        skip_verify_(definition.tls_skip_verify),
        follows_redirects_(frontend::consul::FollowsRedirects(definition)),
        timer_(prober.executor_) {
    if (definition.output_max > 0) body_bytes_ = std::min(definition.output_max, kProbeOutputBytes);
    deadline_ns_ = net::Reactor::NowNs() +
                   (definition.timeout_ns == 0 ? kProbeTimeoutNs : std::min(definition.timeout_ns, kProbeTimeoutNsMax));
    const Status started = StartRequest(ParseTarget(definition));
    title_ = target_.title;
    if (!started.ok()) timer_.Set(0, [this, started] { Finish(kCritical, started.message()); });
  }
  ~ProbeImpl() override {
    if (dial_ != nullptr) dial_->Cancel();
  }

 private:
  Status StartRequest(Result<ProbeTarget> target) {
    RETURN_IF_ERROR(target.status());
    target_ = *std::move(target);
    tls_ = nullptr;
    if (target_.tls) {
      const auto tls = prober_.GetTlsContext(skip_verify_, target_.protocol == ProbeTarget::Protocol::kGrpc);
      RETURN_IF_ERROR(tls.status());
      tls_ = std::make_shared<ServerNameTlsContext>(*tls, server_name_.empty() ? target_.endpoint.host : server_name_);
    }
    addresses_.clear();
    next_address_ = 0;
    ArmDeadline();
    resolve_handle_ =
        prober_.resolver_.Resolve(target_.endpoint.host, [this](const auto& resolved) { OnResolved(resolved); });
    return Status::Ok();
  }

  std::uint64_t remaining_ns() const { return deadline_ns_ - std::min(deadline_ns_, net::Reactor::NowNs()); }
  void ArmDeadline() {
    timer_.Set(remaining_ns(), [this] {
      // As in Consul, a UDP check passes unless the host rejects the datagram.
      const bool is_unrejected_datagram = target_.protocol == ProbeTarget::Protocol::kUdp && socket_probe_ != nullptr;
      FinishWithTitle(is_unrejected_datagram ? kPassing : kCritical,
                      is_unrejected_datagram ? "Success" : "no answer in time");
    });
  }

  void OnResolved(const Result<net::Resolver::Addresses>& resolved) {
    Status refusal = resolved.status();
    for (const net::IpAddress& address : resolved.ok() ? *resolved : net::Resolver::Addresses()) {
      refusal = CheckAddressAllowed(prober_.allowed_networks_, address);
      if (refusal.ok()) addresses_.push_back(address);
    }
    TryNextAddress(refusal.message());
  }

  void TryNextAddress(const std::string& last_failure) {
    if (next_address_ == addresses_.size()) return FinishWithTitle(kCritical, last_failure);
    const std::uint64_t connect_ns = remaining_ns() / (addresses_.size() - next_address_);
    const env::HostPort endpoint{addresses_[next_address_++].ToString(), target_.endpoint.port};
    switch (target_.protocol) {
      case ProbeTarget::Protocol::kTcp:
        return ProbeTcp(endpoint, connect_ns);
      case ProbeTarget::Protocol::kUdp:
        return ProbeUdp(endpoint);
      case ProbeTarget::Protocol::kHttp:
        return ProbeHttp(endpoint, connect_ns);
      case ProbeTarget::Protocol::kGrpc:
        return ProbeGrpc(endpoint);
    }
  }

  void ProbeTcp(const env::HostPort& endpoint, std::uint64_t connect_ns) {
    dial_ = env::TcpDial::Start(
        prober_.reactor_.context(), prober_.executor_, endpoint, connect_ns,
        [this](env::TcpDial::Outcome outcome, boost::asio::ip::tcp::socket socket, const std::string& error) {
          if (outcome != env::TcpDial::Outcome::kConnected) {
            TryNextAddress(error);
          } else if (tls_ == nullptr) {
            FinishWithTitle(kPassing, "Success");
          } else {
            socket_probe_ =
                StartTlsHandshake(std::move(socket), tls_, std::bind_front(&ProbeImpl::OnSocketProbe, this));
          }
        });
  }

  void ProbeUdp(const env::HostPort& endpoint) {
    socket_probe_ =
        StartUdpExchange(prober_.reactor_.context(), endpoint, std::bind_front(&ProbeImpl::OnSocketProbe, this));
  }

  void OnSocketProbe(const Status& status) {
    if (status.ok()) {
      FinishWithTitle(kPassing, "Success");
    } else {
      TryNextAddress(status.message());
    }
  }

  void ProbeHttp(const env::HostPort& endpoint, std::uint64_t connect_ns) {
    timer_.Cancel();  // The HTTP call has its own timeout, and still reports the status if the body never ends.
    net::HttpClient client(prober_.reactor_, prober_.executor_, endpoint, tls_);
    http_ = client.Send(
        target_.request, {remaining_ns(), connect_ns, body_bytes_},
        [this](const Result<net::HttpReply>& reply) { reply.ok() ? OnHttpReply(*reply) : OnError(reply.status()); });
  }

  void OnHttpReply(const net::HttpReply& reply) {
    const std::string* location = net::FindHeader(reply.headers, "location");
    if (!follows_redirects_ || !IsRedirect(reply.status) || location == nullptr || location->empty())
      return Finish(HealthFromHttpStatus(reply.status), title_ + ": " + reply.status_text + " Output: " + reply.body);
    if (++redirects_ == kRedirectsMax)
      return Finish(kCritical, title_ + ": stopped after " + std::to_string(kRedirectsMax) + " redirects");
    const Status started = StartRequest(RedirectedTarget(target_, reply.status, *location));
    if (!started.ok()) Finish(kCritical, title_ + ": cannot follow the redirect: " + started.message());
  }

  void ProbeGrpc(const env::HostPort& endpoint) {
    grpc_.emplace(prober_.reactor_, prober_.executor_, target_.grpc_service, [this](const Status& status) {
      status.ok() ? FinishWithTitle(kPassing, "success") : OnError(status);
    });
    grpc_->Start(endpoint, tls_);
  }

  void OnError(const Status& error) {
    error.code() == StatusCode::kFailedPrecondition ? TryNextAddress(error.message())
                                                    : FinishWithTitle(kCritical, error.message());
  }
  void FinishWithTitle(const char* status, const std::string& message) {
    Finish(status, title_ + (redirects_ == 0 ? "" : ": redirected to " + target_.origin) + ": " + message);
  }
  void Finish(const char* status, std::string_view output) {
    CheckResult result{status, ""};
    AppendValidUtf8(output.substr(0, kProbeOutputBytes), &result.output);
    if (const Done done = std::exchange(done_, nullptr)) done(std::move(result));
  }

  Prober& prober_;
  Done done_;
  const std::string server_name_;
  const bool skip_verify_, follows_redirects_;
  std::string title_;   // Of the first request.
  ProbeTarget target_;  // Of the current request.
  int redirects_ = 0;
  std::shared_ptr<env::TlsContext> tls_;
  std::size_t body_bytes_ = kProbeOutputBytes;
  std::uint64_t deadline_ns_ = 0;
  net::Resolver::Addresses addresses_;  // Only those that the network policy allows.
  std::size_t next_address_ = 0;
  // The operations in flight.
  env::ScopedTimer timer_;
  std::shared_ptr<net::Resolver::Done> resolve_handle_;
  std::shared_ptr<env::TcpDial> dial_;
  std::shared_ptr<void> socket_probe_;
  std::unique_ptr<net::HttpClient::Call> http_;
  std::optional<GrpcHealthCheck> grpc_;
};

Prober::Prober(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> allowed_networks)
    : reactor_(reactor), executor_(executor), allowed_networks_(std::move(allowed_networks)), resolver_(executor) {}

std::unique_ptr<Prober::Probe> Prober::Start(const coord::consul::CheckDefinition& definition, Done done) {
  return std::make_unique<ProbeImpl>(*this, definition, std::move(done));
}

void Prober::SetTls(env::TlsOptions options) {
  tls_options_ = std::move(options);
  for (auto& contexts : tls_) std::ranges::fill(contexts, nullptr);
}

Result<std::shared_ptr<env::TlsContext>> Prober::GetTlsContext(bool skip_verify, bool http2) {
  std::shared_ptr<env::TlsContext>& context = tls_[skip_verify][http2];
  if (context != nullptr) return context;
  env::TlsOptions options = tls_options_;
  options.skip_verify = skip_verify;
  options.http = http2;
  auto opened = env::TlsContext::Open(options);
  if (opened.ok()) context = *opened;
  return opened;
}

}  // namespace quorate::server::consul
