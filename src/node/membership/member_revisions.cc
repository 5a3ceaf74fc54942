#include "node/membership/member_revisions.h"

#include <algorithm>
#include <cstdlib>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "host/revision_bump.h"
#include "net/client/http_client.h"

namespace quorate::server {
namespace {

constexpr net::HttpClient::Limits kMetricsLimits{kSecond, kSecond, 16 << 20};

// The answer is not authenticated, so a number that no clock could have given is ignored.
Revision RevisionInMetrics(const std::string& metrics) {
  constexpr std::string_view kGauge = "\nquorate_revision ";
  const std::size_t at = metrics.find(kGauge);
  if (at == std::string::npos) return 0;
  const double revision = std::strtod(metrics.c_str() + at + kGauge.size(), nullptr);
  const bool plausible = revision > 0 && revision <= static_cast<double>(host::kLongRevisionMax);
  return plausible ? static_cast<Revision>(revision) : 0;
}

// A recovery has no CA to verify a member with. The request holds no secret, and the answer can only raise a revision.
std::shared_ptr<env::TlsContext> OpenUnverifiedTls() {
  env::TlsOptions options;
  options.skip_verify = true;
  const Result<std::shared_ptr<env::TlsContext>> tls = env::TlsContext::Open(options);
  return tls.ok() ? *tls : nullptr;
}

}  // namespace

Revision AskForHighestRevision(const std::vector<coord::MemberInfo>& members, ReplicaId self) {
  env::AsioExecutor executor;
  net::Reactor reactor(executor.context());
  std::list<net::HttpClient> clients;
  std::vector<std::unique_ptr<net::HttpClient::Call>> calls;
  std::size_t finished = 0;
  Revision highest = 0;
  const auto on_reply = [&](const Result<net::HttpReply>& reply) {
    ++finished;
    if (reply.ok()) highest = std::max(highest, RevisionInMetrics(reply->body));
  };

  for (const coord::MemberInfo& member : members) {
    if (member.id == self) continue;
    for (const std::string_view url : member.client_urls) {
      const bool uses_tls = url.starts_with("https://");
      const Result<env::HostPort> address = env::ParseHostPort(url.substr(url.rfind('/') + 1));
      if (!address.ok() || (!uses_tls && !url.starts_with("http://"))) continue;
      net::HttpClient& client =
          clients.emplace_back(reactor, executor, *address, uses_tls ? OpenUnverifiedTls() : nullptr);
      calls.push_back(client.Send({"GET", "/metrics", ""}, kMetricsLimits, on_reply));
    }
  }

  const auto all_finished = [&] { return finished == calls.size(); };
  while (!all_finished()) executor.RunUntil(all_finished, kSecond);
  return highest;
}

}  // namespace quorate::server
