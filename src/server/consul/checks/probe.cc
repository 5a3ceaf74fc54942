#include "server/consul/checks/probe.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/quantities.h"
#include "env/posix/tcp_dial.h"
#include "env/scoped_timer.h"
#include "frontend/consul/parse.h"
#include "frontend/json/utf8.h"
#include "net/client/http_client.h"
#include "server/consul/checks/grpc_health.h"
#include "server/consul/checks/reach.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

using coord::consul::kCritical;
using coord::consul::kPassing;

constexpr std::uint64_t kProbeTimeoutNs = 10 * kNsPerSecond;
constexpr std::uint64_t kProbeTimeoutNsMax = 3600 * kNsPerSecond;
constexpr std::int64_t kProbeOutputBytes = 4096;
constexpr int kTooManyRequests = 429;

// An address is dialled; the certificate must be that of the name.
class TlsOfName final : public env::TlsContext {
 public:
  TlsOfName(std::shared_ptr<env::TlsContext> context, std::string name)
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

const char* HealthOfHttp(int status) {
  if (status == kTooManyRequests) return coord::consul::kWarning;
  return status / 100 == 2 ? kPassing : kCritical;
}

}  // namespace

class Prober::Run final : public Probe {
 public:
  Run(Prober& prober, const coord::consul::Definition& definition, Done done)
      : prober_(prober), done_(std::move(done)), timer_(prober.executor_) {
    const Status prepared = Prepare(definition);
    if (!prepared.ok()) {
      timer_.Set(0, [this, prepared] { End(kCritical, prepared.message()); });
      return;
    }
    AwaitDeadline();
    resolving_ = prober.resolver_.Resolve(target_.where.host, [this](const auto& found) { OnResolved(found); });
  }
  ~Run() override {
    if (dial_ != nullptr) dial_->Cancel();
  }

 private:
  Status Prepare(const coord::consul::Definition& definition) {
    if (definition.output_max > 0) body_bytes_ = std::min(definition.output_max, kProbeOutputBytes);
    deadline_ns_ = net::Reactor::NowNs() +
                   (definition.timeout_ns == 0 ? kProbeTimeoutNs : std::min(definition.timeout_ns, kProbeTimeoutNsMax));
    Result<Target> target = TargetOf(definition);
    RETURN_IF_ERROR(target.status());
    target_ = *std::move(target);
    if (!target_.tls) return Status::Ok();
    const auto tls = prober_.Tls(definition.tls_skip_verify, target_.protocol == Target::Protocol::kGrpc);
    const std::string name = frontend::consul::ServerNameOf(definition);
    if (tls.ok()) tls_ = std::make_shared<TlsOfName>(*tls, name.empty() ? target_.where.host : name);
    return tls.status();
  }

  std::uint64_t left_ns() const { return deadline_ns_ - std::min(deadline_ns_, net::Reactor::NowNs()); }
  void AwaitDeadline() {
    timer_.Set(left_ns(), [this] { FinishWithTitle(kCritical, "no answer in time"); });
  }

  void OnResolved(const Result<Resolver::Addresses>& found) {
    Status refusal = found.status();
    for (const net::IpAddress& address : found.ok() ? *found : Resolver::Addresses()) {
      refusal = MayCall(prober_.networks_, address);
      if (refusal.ok()) addresses_.push_back(address);
    }
    CallNext(refusal.message());
  }

  void CallNext(const std::string& last_failure) {
    if (next_ == addresses_.size()) return FinishWithTitle(kCritical, last_failure);
    const std::uint64_t connect_ns = left_ns() / (addresses_.size() - next_);
    const env::HostPort where{addresses_[next_++].ToString(), target_.where.port};
    switch (target_.protocol) {
      case Target::Protocol::kTcp:
        return CallTcp(where, connect_ns);
      case Target::Protocol::kHttp:
        return CallHttp(where, connect_ns);
      case Target::Protocol::kGrpc:
        return CallGrpc(where);
    }
  }

  void CallTcp(const env::HostPort& where, std::uint64_t connect_ns) {
    dial_ =
        env::TcpDial::Start(prober_.reactor_.context(), prober_.executor_, where, connect_ns,
                            [this](env::TcpDial::Outcome outcome, const auto& /*socket*/, const std::string& error) {
                              outcome == env::TcpDial::Outcome::kConnected ? FinishWithTitle(kPassing, "Success") : CallNext(error);
                            });
  }

  void CallHttp(const env::HostPort& where, std::uint64_t connect_ns) {
    timer_.Cancel();  // the call keeps the time, and then still tells the status of a body that never ends
    net::HttpClient client(prober_.reactor_, prober_.executor_, where, tls_);
    http_ =
        client.Send(target_.request, {left_ns(), connect_ns, body_bytes_}, [this](const Result<net::HttpReply>& reply) {
          if (!reply.ok()) return Fail(reply.status());
          FinishWithTitle(HealthOfHttp(reply->status), reply->status_text + " Output: " + reply->body);
        });
  }

  void CallGrpc(const env::HostPort& where) {
    grpc_.emplace(prober_.reactor_, prober_.executor_, target_.grpc_service,
                  [this](const Status& status) { status.ok() ? FinishWithTitle(kPassing, "success") : Fail(status); });
    grpc_->Start(where, tls_);
  }

  void Fail(const Status& why) {
    why.code() == StatusCode::kFailedPrecondition ? CallNext(why.message()) : FinishWithTitle(kCritical, why.message());
  }
  void FinishWithTitle(const char* status, const std::string& words) { End(status, target_.title + ": " + words); }
  void End(const char* status, std::string_view output) {
    Verdict verdict{status, ""};
    frontend::json::AppendValidUtf8(output.substr(0, kProbeOutputBytes), &verdict.output);
    if (const Done done = std::exchange(done_, nullptr)) done(std::move(verdict));
  }

  Prober& prober_;
  Done done_;
  Target target_;
  std::shared_ptr<env::TlsContext> tls_;
  std::size_t body_bytes_ = kProbeOutputBytes;
  std::uint64_t deadline_ns_ = 0;
  Resolver::Addresses addresses_;  // that may be called
  std::size_t next_ = 0;
  // What it waits for.
  env::ScopedTimer timer_;
  std::shared_ptr<Resolver::Done> resolving_;
  std::shared_ptr<env::TcpDial> dial_;
  std::unique_ptr<net::HttpClient::Call> http_;
  std::optional<GrpcHealth> grpc_;
};

Prober::Prober(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks)
    : reactor_(reactor), executor_(executor), networks_(std::move(networks)), resolver_(executor) {}

std::unique_ptr<Prober::Probe> Prober::Start(const coord::consul::Definition& definition, Done done) {
  return std::make_unique<Run>(*this, definition, std::move(done));
}

Result<std::shared_ptr<env::TlsContext>> Prober::Tls(bool skip_verify, bool http2) {
  std::shared_ptr<env::TlsContext>& context = tls_[skip_verify][http2];
  if (context != nullptr) return context;
  env::TlsOptions options;
  options.skip_verify = skip_verify;
  options.http = http2;
  auto opened = env::TlsContext::Open(options);
  if (opened.ok()) context = *opened;
  return opened;
}

}  // namespace quorate::server::consul
