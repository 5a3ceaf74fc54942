#include "server/services/old_client_probe.h"

#include <utility>

#include "base/hex.h"
#include "monitor/health/health_report.h"

namespace quorate::server {
namespace {

constexpr net::HttpClient::Limits kOldClientLimits{.timeout_ns = 3 * kSecond, .body_bytes = 4 << 20};

}  // namespace

// The server's certificate is not verified, because a rebuilt server may have a new CA. That is safe, because the
// request holds no secret and the answer only leads to a report.
std::shared_ptr<env::TlsContext> OldClientProbe::OpenDiallingTls(const env::TlsOptions& client_port) {
  const env::TlsOptions own = client_port.ForDialling();
  env::TlsOptions options;
  options.certificate_file = own.certificate_file;
  options.key_file = own.key_file;
  options.skip_verify = true;
  Result<std::shared_ptr<env::TlsContext>> tls = env::TlsContext::Open(std::move(options));
  return tls.ok() ? *std::move(tls) : nullptr;
}

OldClientProbe::OldClientProbe(const Context& context, std::vector<ClientAddress> addresses, Done done)
    : context_(context), remaining_(std::move(addresses)), done_(std::move(done)) {
  AskNext();
}

void OldClientProbe::AskNext() {
  if (remaining_.empty()) {
    done_({});
    return;
  }

  const ClientAddress address = remaining_.back();
  remaining_.pop_back();
  client_.emplace(context_.reactor, context_.executor, address.host_port, address.tls ? context_.tls : nullptr);
  call_ = client_->Send({"GET", "/vitals", ""}, kOldClientLimits, [this, address](const Result<net::HttpReply>& reply) {
    const std::string problem = Diagnose(address, reply);
    if (problem.empty()) {
      AskNext();
    } else {
      done_(problem);
    }
  });
}

std::string OldClientProbe::Diagnose(const ClientAddress& address, const Result<net::HttpReply>& reply) const {
  const std::string subject = "does not answer, but its client address " + address.ToUrl();
  if (!reply.ok()) {
    // A proxy without a server behind it also accepts the connection, but it does not ask for a certificate.
    const bool refuses = call_->connected() && reply.status().message().find("certificate") != std::string::npos;
    return refuses ? subject + " has a server that refuses this member's certificate, so its cluster is unknown" : "";
  }

  const std::optional<std::vector<health::HealthReport>> reports = health::DecodeHealthReports(reply->body);
  // The operator may have pointed the old address at the new site.
  if (!reports || reports->front().cluster == context_.own_cluster) return {};
  return subject + " is served by another cluster, " + Hex(reports->front().cluster.value);
}

}  // namespace quorate::server
