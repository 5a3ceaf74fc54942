#include "server/consul/login/key_fetcher.h"

#include <algorithm>
#include <optional>

#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "env/posix/tls_context.h"
#include "frontend/consul/input.h"
#include "net/client/http_client.h"
#include "net/resolver.h"
#include "server/consul/checks/network_policy.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

constexpr std::uint64_t kKeyFetchTimeoutNs = 5 * kSecond;
constexpr std::size_t kKeyDocumentBytesMax = 256 << 10;
constexpr int kKeyRedirectsMax = 3;

// DocumentFetcher runs its own event loop on the calling thread. All its requests share one deadline.
class DocumentFetcher {
 public:
  DocumentFetcher(std::string ca_pem, std::vector<net::IpNetwork> networks)
      : ca_pem_(std::move(ca_pem)), networks_(std::move(networks)) {}

  Result<std::string> Get(const std::string& url) {
    Result<ProbeTarget> target =
        ParseTarget({.http = url, .header = {{"accept", "application/json"}, {"user-agent", "quorate"}}});
    for (int redirects = 0; redirects <= kKeyRedirectsMax; ++redirects) {
      RETURN_IF_ERROR(target.status());
      if (std::exchange(used_tls_, target->tls) && !target->tls)
        return Status::Unavailable("it leads from HTTPS to HTTP");
      ASSIGN_OR_RETURN(net::HttpReply reply, Send(*target));
      const std::string* location = net::FindHeader(reply.headers, "location");
      if (IsRedirect(reply.status) && location != nullptr) {
        target = RedirectedTarget(*target, reply.status, *location);
        if (!target.ok()) return Status::Unavailable("a redirect is malformed");
        continue;
      }
      if (reply.status != 200)
        return Status::Unavailable("the server answered with status " + std::to_string(reply.status));
      if (!reply.complete) return Status::Unavailable("the response is cut off, or has more than 256 KiB");
      return std::move(reply.body);
    }
    return Status::Unavailable("there are too many redirects");
  }

 private:
  std::uint64_t remaining_ns() const { return deadline_ns_ - std::min(deadline_ns_, net::Reactor::NowNs()); }

  // Calls `start` with a callback, and runs the loop until that callback has received the result.
  template <class Value>
  Result<Value> Await(const auto& start) {
    std::optional<Result<Value>> result;
    const auto cancel_on_exit = start([&result](Result<Value> value) { result.emplace(std::move(value)); });
    if (!executor_.RunUntil([&result] { return result.has_value(); }, remaining_ns()))
      return Status::Unavailable(net::kHttpTimeoutMessage);
    return *std::move(result);
  }

  Result<net::HttpReply> Send(const ProbeTarget& target) {
    Result<std::shared_ptr<env::TlsContext>> tls = std::shared_ptr<env::TlsContext>();
    if (target.tls) tls = env::OpenTlsToServer(target.endpoint.host, ca_pem_);
    if (!tls.ok()) return Status::InvalidArgument("the CA certificate: " + tls.status().message());
    const Result<net::Resolver::Addresses> addresses = Await<net::Resolver::Addresses>(
        [&](const auto& done) { return resolver_.Resolve(target.endpoint.host, done); });
    RETURN_IF_ERROR(addresses.status());
    Status failure = Status::Unavailable("the host has no address");
    std::size_t untried = addresses->size();
    for (const net::IpAddress& address : *addresses) {
      const net::HttpClient::Limits limits{remaining_ns(), remaining_ns() / untried--, kKeyDocumentBytesMax};
      failure = CheckAddressAllowed(networks_, address);
      if (!failure.ok()) continue;
      net::HttpClient client(reactor_, executor_, {address.ToString(), target.endpoint.port}, *tls);
      Result<net::HttpReply> reply =
          Await<net::HttpReply>([&](const auto& done) { return client.Send(target.request, limits, done); });
      if (reply.status().code() != StatusCode::kFailedPrecondition) return reply;
      failure = reply.status();
    }
    return failure;
  }

  const std::string ca_pem_;
  const std::vector<net::IpNetwork> networks_;
  const std::uint64_t deadline_ns_ = net::Reactor::NowNs() + kKeyFetchTimeoutNs;
  bool used_tls_ = false;
  env::AsioExecutor executor_;
  net::Reactor reactor_{executor_.context()};
  net::Resolver resolver_{executor_};
};

Result<std::string> DiscoverJwksUrl(DocumentFetcher& fetcher, const std::string& issuer) {
  ASSIGN_OR_RETURN(const std::string document,
                   fetcher.Get(issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration"));
  frontend::consul::Input in(document);
  const auto named_issuer = in.root().Member("issuer"), url = in.root().Member("jwks_uri");
  if (!named_issuer || !url) return Status::Unavailable("the response is not an OpenID configuration");
  if (named_issuer->Text() != issuer) return Status::Unavailable("the OpenID configuration names another issuer");
  return url->Text();
}

Result<KeySet> FetchKeySet(const frontend::consul::KeySource& source, std::vector<net::IpNetwork> networks) {
  const auto all_but_link_local = net::ParseNetworks("0.0.0.0/0,::/0,127.0.0.0/8,::1");
  networks.insert(networks.end(), all_but_link_local->begin(), all_but_link_local->end());
  DocumentFetcher fetcher(source.ca_pem, std::move(networks));
  const Result<std::string> url =
      source.jwks_url.empty() ? DiscoverJwksUrl(fetcher, source.discovery_url) : Result<std::string>(source.jwks_url);
  RETURN_IF_ERROR(url.status());
  if (url->empty()) return Status::Unavailable("the OpenID configuration names no key set");
  ASSIGN_OR_RETURN(const std::string document, fetcher.Get(*url));
  return KeySet::FromJwks(document, source.algorithms);
}

}  // namespace

Result<KeySet> LoadKeySet(const frontend::consul::KeySource& source, std::vector<net::IpNetwork> check_networks) {
  const bool is_static = !source.public_keys.empty();
  Result<KeySet> keys = is_static ? KeySet::FromPem(source.public_keys, source.algorithms)
                                  : FetchKeySet(source, std::move(check_networks));
  if (keys.ok()) return keys;
  // Nomad looks for "error checking JWKSURL".
  const std::string field = is_static                 ? "JWTValidationPubKeys"
                            : source.jwks_url.empty() ? "OIDCDiscoveryURL"
                                                      : "JWKSURL";
  return Status::Unavailable("error checking " + field + ": " + keys.status().message());
}

}  // namespace quorate::server::consul
