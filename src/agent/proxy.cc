#include "agent/proxy.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "agent/snapshot_relay.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/consul/operations.h"
#include "env/scoped_timer.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/agent_responses.h"
#include "net/http/grpc.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kForwardTimeoutNs = 60 * kSecond;
constexpr std::uint64_t kFallbackTimeoutNs = 4 * kSecond;         // For requests that the agent can answer itself.
constexpr std::uint64_t kBlockingQueryTimeoutNs = 660 * kSecond;  // The longest blocking query, plus its jitter.
constexpr std::size_t kTtlOutputBytesMax = 4'096;
// A frozen server must not delay what the agent can answer itself. These are the times that it waits for a server.
constexpr std::uint64_t kSlowReadNs = 500 * kMillisecond, kOfflineReadNs = 50 * kMillisecond, kSlowUpdateNs = kSecond;
constexpr int kCacheRefreshesMax = 16;
constexpr char kSelfPath[] = "/v1/agent/self", kAgentMetricsPath[] = "/v1/agent/metrics";
constexpr char kMembersPath[] = "/v1/agent/members";
constexpr std::string_view kTokenPath = "/v1/agent/token/", kJoinPath = "/v1/agent/join/";
// The agent has applied the rules for browsers, so the servers must not take its request for a browser's.
constexpr std::string_view kHopByHopHeaders[] = {
    "connection", "content-length", "expect",         "host", "keep-alive",
    "origin",     "sec-fetch-mode", "sec-fetch-site", "te",   "transfer-encoding",
    "upgrade",    "x-quorate-node"};
// Each path is followed by a check id. An empty status is in the body.
constexpr std::pair<std::string_view, std::string_view> kCheckUpdatePaths[] = {
    {"/v1/agent/check/pass/", coord::consul::kPassing},
    {"/v1/agent/check/warn/", coord::consul::kWarning},
    {"/v1/agent/check/fail/", coord::consul::kCritical},
    {"/v1/agent/check/update/", ""}};

bool IsHopByHopHeader(std::string_view header) {
  return std::ranges::find(kHopByHopHeaders, header) != std::end(kHopByHopHeaders);
}

net::HttpResponse ToClientResponse(Result<net::HttpReply> reply) {
  if (!reply.ok()) return {.status = 500, .body = "rpc error making call: " + reply.status().message()};
  net::HttpResponse response{reply->status, "", std::move(reply->body)};
  for (std::size_t i = 0; i < reply->headers.size(); ++i) {
    if (!IsHopByHopHeader(reply->headers[i].first))
      response.headers.emplace_back(reply->raw_header_names[i], reply->headers[i].second);
  }
  return response;
}

net::HttpResponse ResponseFor(const Status& status) {
  if (status.ok()) return {200, ""};
  int code = 500;
  if (status.code() == StatusCode::kInvalidArgument) code = 400;
  if (status.code() == StatusCode::kPermissionDenied) code = 403;
  if (status.code() == StatusCode::kNotFound) code = 404;
  return {.status = code, .body = status.message(), .headers = {{"X-Content-Type-Options", "nosniff"}}};
}

// Returns true if a server has rejected a request only because the catalog lacks one of the agent's entries.
bool IsCatalogBehind(const Result<net::HttpReply>& reply) {
  if (!reply.ok() || (reply->status != 500 && reply->status != 404)) return false;
  return reply->body.starts_with("Missing node registration") || reply->body.starts_with("ServiceID ") ||
         reply->body.starts_with("No service registered") || IsUnknownCheckError(reply->body);
}

// Adds the agent's ports to the DebugConfig of a response to /v1/agent/self. A server does not know them.
std::string WithAgentPorts(std::string self, const AgentArguments& arguments) {
  frontend::consul::Input input(self);
  if (!input["DebugConfig"]) return self;
  const std::vector<std::string_view> dns = SplitList(arguments.listen_dns);
  frontend::consul::Output out;
  frontend::consul::WritePorts(out.Object(), coord::consul::Strings(dns.begin(), dns.end()));
  std::string ports = out.Take();
  ports.back() = ',';
  return self.replace(input["DebugConfig"].raw().data() - self.data(), 1, ports);
}

}  // namespace

Proxy::Proxy(Context context)
    : context_(std::move(context)),
      reads_(context_.state, context_.checks, context_.node),
      cache_(context_.link.servers(), context_.executor, ToClientResponse) {
  context_.link.servers().on_attempt = [this](bool failed) {
    telemetry_.Count("consul.client.rpc");
    telemetry_.Count("consul.client.rpc.failed", failed ? 1 : 0);
  };
}

Proxy::RequestPtr Proxy::Prepare(const net::HttpRequest& http, ResponseCallback done) const {
  auto request = std::make_shared<ClientRequest>(ClientRequest{.upstream = {http}, .done = std::move(done)});
  frontend::consul::Request& parsed = request->parsed;
  const std::string_view target = http.target, path = target.substr(0, target.find('?'));
  const bool valid = parsed.Parse(target.substr(std::min(target.size(), path.size() + 1)), http.headers).ok();
  if (valid && http.body.size() <= frontend::consul::kJsonBytesMax) request->path = net::PercentDecode(path);
  if (request->path.starts_with("/v1/agent/")) parsed.body = http.body;
  if (parsed.token.empty()) parsed.token = context_.tokens.for_clients();
  net::HttpHeaders& headers = request->upstream.http.headers;
  std::erase_if(headers,
                [](const auto& header) { return IsHopByHopHeader(header.first) || header.first == "x-consul-token"; });
  headers.emplace_back("x-consul-token", parsed.token);
  const bool is_read = http.method == "GET";
  const bool is_blocking = is_read && (parsed.Has("index") || parsed.Has("hash"));
  request->upstream.timeout_ns = is_blocking ? kBlockingQueryTimeoutNs : kForwardTimeoutNs;
  request->upstream.needs_quorum = !is_read || is_blocking || !parsed.Has("stale");
  // Losing a renewal can expire a session, so it is retried on another server.
  request->upstream.idempotent = is_read || target.starts_with("/v1/session/renew/");

  const bool describes_agent =
      request->path == kSelfPath || request->path == kMembersPath || request->path == kAgentMetricsPath;
  if (is_read && describes_agent && HasRecoveryToken(*request))
    request->upstream = context_.link.AsAgent(std::move(request->upstream));
  return request;
}

// ---- Reads

// ForwardedRead waits for a server's answer to a read, for as long as the client does.
class Proxy::ForwardedRead final : public net::HttpHandler {
 public:
  ForwardedRead(Proxy& proxy, const RequestPtr& request)
      : servers_(proxy.context_.link.servers()), request_(request), timer_(proxy.context_.executor) {
    if (request->answered) return;
    id_ = servers_.Send(std::move(request->upstream), [&proxy, request](Result<net::HttpReply> reply) {
      proxy.OnReadReply(*request, std::move(reply));
    });
    if (proxy.context_.arguments.embedding) return;  // Its server is in the same process, and cannot freeze alone.
    timer_.Set(proxy.context_.link.offline() ? kOfflineReadNs : kSlowReadNs,
               [&proxy, request] { proxy.OnSlowRead(*request); });
  }
  void OnDone() override {
    timer_.Cancel();
    if (!request_->refreshes_cache) servers_.Cancel(id_);
  }

 private:
  ServerPool& servers_;
  const RequestPtr request_;
  ServerPool::Id id_ = 0;
  env::ScopedTimer timer_;
};

std::unique_ptr<net::HttpHandler> Proxy::OpenHttp(net::HttpRequest& http, net::HttpExchange& exchange) {
  // The first header of a name counts. A write reaches Handle with this header too.
  http.headers.emplace(http.headers.begin(), frontend::consul::kClientAddressHeader, exchange.peer());
  if (http.goes_on || frontend::consul::IsSnapshotRequest(http, "GET")) {
    ServerRequest upstream = Prepare(http, nullptr)->upstream;
    if (http.goes_on) upstream.timeout_ns = kBlockingQueryTimeoutNs;  // Replacing a large state takes a while.
    return std::make_unique<SnapshotRelay>(context_.executor, context_.link.servers(), std::move(upstream), exchange,
                                           ToClientResponse);
  }
  if (http.method != "GET") return nullptr;
  const RequestPtr request =
      Prepare(http, [&exchange](net::HttpResponse response) { exchange.Respond(std::move(response)); });
  const frontend::consul::Rights* rights = context_.rights.Find(request->parsed.token);
  const auto query = ResponseCache::QueryOf(request->path, request->parsed, http.headers);
  const bool catalog_is_behind =
      context_.link.offline() || !context_.registry.pending().empty() || context_.anti_entropy.has_rejected();
  std::optional<net::HttpResponse> response;
  if (!query.ok()) {
    response = ResponseFor(query.status());
  } else if (request->path == "/v1/agent/version") {
    response = net::HttpResponse{200, "application/json", frontend::consul::VersionJson(context_.arguments.version)};
  } else if (OwnsAnswer(*request) && !context_.link.offline()) {
    if (context_.rights.IsFresh(request->parsed.token)) response = ReadLocally(*request, rights);
    if (response && response->status == 403) response.reset();  // The token may just have gained the right.
  } else if (LocalReads::Serves(request->path) && (catalog_is_behind || HasRecoveryToken(*request))) {
    response = ReadLocally(*request, rights);
  } else {
    request->cache_query = *query;
  }
  request->answered = response.has_value();
  if (response) exchange.Respond(*std::move(response));
  return std::make_unique<ForwardedRead>(*this, request);
}

// Returns true if a server is needed at most to authorize the read.
bool Proxy::OwnsAnswer(const ClientRequest& request) const {
  if (request.path == kAgentMetricsPath) return !context_.arguments.embedding;
  return LocalReads::IsHealthPath(request.path) && !reads_.DependsOnServers();
}

std::optional<net::HttpResponse> Proxy::ReadLocally(const ClientRequest& request,
                                                    const frontend::consul::Rights* rights) {
  if (rights == nullptr) return std::nullopt;
  if (request.path == kSelfPath || request.path == kAgentMetricsPath) {
    if (!rights->CanRead(frontend::consul::Resource::kAgent, context_.node))
      return ResponseFor(frontend::consul::Denied());
    return request.path == kSelfPath ? last_self_ : telemetry_.Respond(request.parsed);
  }
  if (!LocalReads::Serves(request.path)) return cache_.Find(request.cache_query);
  if (context_.state.header.adopting) return std::nullopt;
  Result<net::HttpResponse> response = reads_.Read(request.path, request.parsed, *rights);
  if (!response.ok()) return ResponseFor(response.status());
  const std::string* hash = net::FindHeader(response->headers, "X-Consul-ContentHash");
  if (hash != nullptr && *hash == request.parsed["hash"]) return std::nullopt;  // Only a server can block.
  return *std::move(response);
}

std::optional<net::HttpResponse> Proxy::ReadWithoutServers(const ClientRequest& request, bool outage) {
  const frontend::consul::Rights* rights = context_.rights.Find(request.parsed.token);
  if (auto response = ReadLocally(request, rights)) return response;
  if (request.path == "/") return net::HttpResponse{.body = "Consul Agent"};
  // The description of a lone agent is incomplete, so it must not replace the answer of a server that is only slow.
  if (!context_.arguments.describe_alone || !outage) return std::nullopt;
  const bool may_read_agent = rights != nullptr && rights->CanRead(frontend::consul::Resource::kAgent, context_.node);
  const std::optional<std::string> json = context_.arguments.describe_alone(request.path, may_read_agent);
  if (!json) return std::nullopt;
  return net::HttpResponse{200, "application/json", WithAgentPorts(*json, context_.arguments)};
}

void Proxy::OnSlowRead(ClientRequest& request) {
  std::optional<net::HttpResponse> response =
      request.answered ? std::nullopt : ReadWithoutServers(request, context_.link.offline());
  if (!response) return;
  request.answered = true;
  // If the read were always cancelled, the response to a slow query would never be renewed.
  request.refreshes_cache = !request.cache_query.key.empty() && cache_refreshes_ < kCacheRefreshesMax;
  if (request.refreshes_cache) ++cache_refreshes_;
  request.done(*std::move(response));
}

void Proxy::OnReadReply(ClientRequest& request, Result<net::HttpReply> reply) {
  if (request.refreshes_cache) --cache_refreshes_;
  context_.rights.OnReply(request.parsed.token, reply);
  // The servers refuse the secret of an agent that has not joined, which is when the recovery token is needed most.
  const bool is_unknown_agent = reply.ok() && reply->status == 403 && HasRecoveryToken(request);
  const bool outage = IsOutage(reply) || is_unknown_agent;
  std::optional<net::HttpResponse> response;
  if (outage) {
    response = ReadWithoutServers(request, /*outage=*/true);
  } else if (reply.ok() && OwnsAnswer(request) && (reply->status == 200 || IsHealthReport(*reply))) {
    // The server has authorized the read, but it may not know the service that has the requested id here.
    const frontend::consul::Rights all_rights(true);
    response = ReadLocally(
        request, request.path == kAgentMetricsPath ? &all_rights : context_.rights.Find(request.parsed.token));
    if (response && response->status == 403) response.reset();
  }
  if (!response) {
    response = ToClientResponse(std::move(reply));
    if (!outage) cache_.Update(request.cache_query, &*response);
    if (response->status == 200 && request.path == "/v1/agent/checks")
      response->body = reads_.WithLatestProbes(response->body);
    if (response->status == 200 && request.path == kSelfPath) {
      response->body = WithAgentPorts(std::move(response->body), context_.arguments);
      last_self_ = response;
    }
  }
  if (!std::exchange(request.answered, true)) request.done(*std::move(response));
}

// ---- Writes

void Proxy::Handle(const net::HttpRequest& http, ResponseCallback done) {
  const RequestPtr request = Prepare(http, std::move(done));
  if (http.method == "OPTIONS" && LocalReads::IsHealthPath(request->path)) {  // HAProxy probes with this method.
    request->done({200, "", "", {{"Allow", "OPTIONS,GET"}}});
    return;
  }
  const std::string path = http.method == "PUT" ? request->path : "";
  if (path.starts_with(kTokenPath)) return context_.link.Enqueue([this, request] { SetToken(*request); });
  if (path == "/v1/agent/reload") return Reload(request);
  if (path.starts_with(kJoinPath) && join) return context_.link.Enqueue([this, request] { Join(*request); });
  if (path == "/v1/agent/leave") return context_.link.Enqueue([this, request] { Leave(*request); });
  const Result<std::optional<LocalChange>> change = ParseChange(path, request->parsed);
  if (!change.ok()) return request->done(ResponseFor(change.status()));
  if (*change) return StartChange(request, **change);
  for (const auto& [prefix, status] : kCheckUpdatePaths) {
    if (!path.starts_with(prefix)) continue;
    frontend::consul::Input input(request->parsed.body);
    CheckResult result = status.empty() ? CheckResult{input["Status"].Text(), input["Output"].Text()}
                                        : CheckResult{std::string(status), request->parsed["note"]};
    result.output.resize(std::min(result.output.size(), kTtlOutputBytesMax));
    if (frontend::consul::IsValidCheckStatus(result.status))
      return UpdateCheck(request, EntryKey::OfCheck(path.substr(prefix.size())), result);
  }
  context_.link.servers().Send(std::move(request->upstream), [this, request](Result<net::HttpReply> reply) {
    context_.rights.OnReply(request->parsed.token, reply);
    request->done(ToClientResponse(std::move(reply)));
  });
}

void Proxy::StartChange(const RequestPtr& request, const LocalChange& change) {
  if (auto response = context_.link.offline() ? ChangeLocally(*request, change) : std::nullopt)
    return request->done(*std::move(response));
  const auto forward = [this, request, change] { ForwardChange(*request, change); };
  if (context_.rights.acls_disabled()) return context_.link.Enqueue(forward);
  context_.rights.Verify(request->parsed.token, [this, request, change, forward](Result<net::HttpReply> reply) {
    // A server that cannot describe rights returns 404. It then authorizes the change alone.
    if (reply.ok() && (reply->status == 200 || reply->status == 404)) return context_.link.Enqueue(forward);
    if (IsOutage(reply)) context_.link.SetOffline();
    auto response = IsOutage(reply) ? ChangeLocally(*request, change) : std::nullopt;
    request->done(response ? *std::move(response) : ToClientResponse(std::move(reply)));
  });
}

void Proxy::ForwardChange(const ClientRequest& request, const LocalChange& change) {
  const std::string& token = request.parsed.token;
  if (auto response = context_.link.offline() ? ChangeLocally(request, change) : std::nullopt)
    return request.done(*std::move(response));
  const frontend::consul::Rights* rights = context_.rights.Find(token);
  Status status = rights == nullptr ? Status() : AuthorizeLocalChange(change, *rights, context_.state, context_.node);
  if (status.ok() && !context_.state.header.adopting) status = RequireServiceOfCheck(change, context_.state);
  if (!status.ok()) return request.done(ResponseFor(status));
  ServerRequest upstream = request.upstream;
  upstream.idempotent = true;
  Result<net::HttpReply> reply = context_.link.Call(std::move(upstream));
  context_.rights.OnReply(token, reply);
  if (IsCatalogBehind(reply)) context_.anti_entropy.RequestComparison();
  if (auto response = IsOutage(reply) || IsCatalogBehind(reply) ? ChangeLocally(request, change) : std::nullopt)
    return request.done(*std::move(response));
  if (reply.ok() && reply->status == 200) {
    status = context_.registry.Apply(change, token, Registry::Sync::kInCatalog);
    if (change.service) context_.anti_entropy.RetryRejected();
  }
  request.done(status.ok() ? ToClientResponse(std::move(reply)) : ResponseFor(Status::Internal(status.message())));
}

// Returns nullopt if only a server can decide.
std::optional<net::HttpResponse> Proxy::ChangeLocally(const ClientRequest& request, const LocalChange& change) {
  const AgentState& state = context_.state;
  const frontend::consul::Rights* rights = context_.rights.Find(request.parsed.token);
  if (rights == nullptr || request.parsed.Has("fence")) return std::nullopt;
  const Status has_service = RequireServiceOfCheck(change, state);
  if (state.header.adopting && (change.removed || !has_service.ok())) return std::nullopt;
  const Status allowed = has_service.ok() ? AuthorizeLocalChange(change, *rights, state, context_.node) : has_service;
  if (!allowed.ok()) return ResponseFor(allowed);
  const Status saved = context_.registry.Apply(change, request.parsed.token, Registry::Sync::kPending);
  return ResponseFor(saved.ok() ? saved : Status::Internal(saved.message()));
}

void Proxy::UpdateCheck(const RequestPtr& request, const EntryKey& key, const CheckResult& result) {
  const auto ttl_check = [this, key]() -> const coord::consul::Check* {
    const LocalEntry* entry = context_.state.FindLive(key);
    return entry != nullptr && !entry->foreign && entry->check.type == "ttl" ? &entry->check : nullptr;
  };
  const auto update_locally = [=, this] {
    const frontend::consul::Rights* rights = context_.rights.Find(request->parsed.token);
    if (rights == nullptr || ttl_check() == nullptr || request->parsed.Has("fence")) return false;
    const Status status = AuthorizeCheck(*ttl_check(), *rights, context_.state, context_.node);
    if (status.ok()) {
      context_.checks.SetResult(key, result, /*accepted=*/false, request->parsed.token);
      context_.checks.Resend(key);  // Even an unchanged result must restart the servers' TTL.
    }
    request->done(ResponseFor(status));
    return true;
  };
  if (context_.link.offline() && update_locally()) return;
  request->upstream.idempotent = true;  // Losing an update can expire the check.
  if (context_.rights.Find(request->parsed.token) != nullptr) request->upstream.timeout_ns = kFallbackTimeoutNs;
  const auto timer = std::make_shared<env::ScopedTimer>(context_.executor);
  const auto id = context_.link.servers().Send(std::move(request->upstream), [=, this](Result<net::HttpReply> reply) {
    timer->Cancel();
    context_.rights.OnReply(request->parsed.token, reply);
    if (IsOutage(reply)) context_.link.SetOffline();
    if ((IsOutage(reply) || IsCatalogBehind(reply)) && update_locally()) return;
    if (reply.ok() && reply->status == 200 && ttl_check() != nullptr)
      context_.checks.SetResult(key, result, /*accepted=*/true);
    request->done(ToClientResponse(std::move(reply)));
  });
  timer->Set(kSlowUpdateNs, [this, id, update_locally] {
    if (!update_locally()) return;
    context_.link.SetOffline();
    context_.link.servers().Cancel(id);
  });
}

// A server only authorizes the request.
void Proxy::Reload(const RequestPtr& request) {
  if (HasRecoveryToken(*request)) {
    context_.reload(request->done);
    return;
  }

  request->upstream.idempotent = true;
  if (context_.rights.Find(request->parsed.token) != nullptr) request->upstream.timeout_ns = kFallbackTimeoutNs;
  context_.link.servers().Send(std::move(request->upstream), [this, request](Result<net::HttpReply> reply) {
    const frontend::consul::Rights* rights = IsOutage(reply) ? context_.rights.Find(request->parsed.token) : nullptr;
    const bool allowed = rights != nullptr ? rights->CanWrite(frontend::consul::Resource::kAgent, context_.node)
                                           : reply.ok() && reply->status == 200;
    allowed ? context_.reload(request->done) : request->done(ToClientResponse(std::move(reply)));
  });
}

// A server only authorizes and validates the request.
void Proxy::SetToken(const ClientRequest& request) {
  if (HasRecoveryToken(request)) {
    SetAuthorizedToken(request);
    return;
  }

  ServerRequest upstream = request.upstream;
  upstream.idempotent = true;
  Result<net::HttpReply> reply = context_.link.Call(std::move(upstream));
  const frontend::consul::Rights* rights = IsOutage(reply) ? context_.rights.Find(request.parsed.token) : nullptr;
  const bool allowed = rights != nullptr ? !context_.rights.acls_disabled() &&
                                               rights->CanWrite(frontend::consul::Resource::kAgent, context_.node)
                                         : reply.ok() && reply->status == 200;
  if (allowed) {
    SetAuthorizedToken(request);
  } else {
    request.done(ToClientResponse(std::move(reply)));
  }
}

void Proxy::SetAuthorizedToken(const ClientRequest& request) {
  frontend::consul::Input input(request.parsed.body);
  const std::string kind = request.path.substr(kTokenPath.size());
  const std::string token = input["Token"].Text();
  Status status = frontend::consul::FinishRequest(input);
  if (!frontend::consul::IsAgentTokenKind(kind))
    status = Status::NotFound("Token " + coord::consul::Quote(kind) + " is unknown");
  if (status.ok()) {
    const Status saved = context_.set_token(kind, token);
    if (!saved.ok()) status = Status::Internal(saved.message());
  }
  request.done(ResponseFor(status));
}

// A reload needs the right to write the agent, and has no effect on a server.
Status Proxy::AuthorizeAgentWrite(const ClientRequest& request) {
  if (HasRecoveryToken(request)) return Status::Ok();

  const Status authorized =
      StatusOfReply(context_.link.Call(context_.link.MakePut("agent/reload", "", request.parsed.token)));
  if (authorized.code() == StatusCode::kPermissionDenied) return frontend::consul::Denied();
  const frontend::consul::Rights* rights = context_.rights.Find(request.parsed.token);
  const bool allowed_locally = authorized.code() == StatusCode::kUnavailable && rights != nullptr &&
                               rights->CanWrite(frontend::consul::Resource::kAgent, context_.node);
  return authorized.ok() || allowed_locally ? Status::Ok() : Status::Internal(authorized.message());
}

void Proxy::Join(const ClientRequest& request) {
  Status status = AuthorizeAgentWrite(request);
  if (status.ok() && !request.parsed["wan"].empty()) status = Status::Internal("quorate: there is only one datacenter");
  if (status.ok()) status = join(request.path.substr(kJoinPath.size()));
  request.done(ResponseFor(status));
}

void Proxy::Leave(const ClientRequest& request) {
  const Status authorized = AuthorizeAgentWrite(request);
  const bool denied = authorized.code() == StatusCode::kPermissionDenied;
  if (!authorized.ok() && !denied) return request.done(ResponseFor(authorized));
  const Status status = context_.leave(denied ? EntryToken(request.parsed.token) : std::nullopt);
  const bool refused = status.code() == StatusCode::kPermissionDenied;
  request.done(ResponseFor(status.ok() ? status
                           : refused   ? frontend::consul::Denied()
                                       : Status::Internal(status.message())));
}

}  // namespace quorate::cli::consul
