#include "agent/response_cache.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "agent/server_link.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "frontend/consul/output.h"
#include "frontend/consul/text_util.h"
#include "net/reactor.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kCachedResponsesMax = 1'024, kCachedBytesMax = 32 << 20;
constexpr std::size_t kRefreshedResponsesMax = 64;  // Each needs a connection to a server.
constexpr std::uint64_t kRefreshPauseNs = kSecond, kRefreshTimeoutNs = 75 * kSecond;
// Consul refreshes these in the background, and so ignores Cache-Control for them.
constexpr std::string_view kWatchedPaths[] = {"/v1/health/service/",  "/v1/health/connect/",  "/v1/health/ingress/",
                                              "/v1/catalog/service/", "/v1/catalog/connect/", "/v1/catalog/services"};
constexpr std::string_view kParametersOutsideKey[] = {"cached", "index", "stale", "token", "wait"};

// Returns the age up to which a response may replace an error. In Consul, must-revalidate and max-age=0 demand only
// that a server is tried first.
Result<std::uint64_t> ParseCacheControl(const std::string& header) {
  std::uint64_t fresh_ns = UINT64_MAX, if_error_ns = 0;
  for (const std::string_view directive : SplitList(header)) {
    const bool is_max_age = directive.starts_with("max-age=");
    if (!is_max_age && !directive.starts_with("stale-if-error=")) continue;
    const auto ns = frontend::consul::ParseGoDuration(std::string(directive.substr(directive.find('=') + 1)) + "s");
    if (!ns.ok()) return Status::InvalidArgument("Invalid Cache-Control header.");
    if (*ns > 0 && is_max_age) fresh_ns = *ns;
    if (*ns > 0 && !is_max_age) if_error_ns = *ns;
  }
  return std::max(fresh_ns, if_error_ns);
}

std::string HeaderOrEmpty(const net::HttpHeaders& headers, std::string_view name) {
  const std::string* value = net::FindHeader(headers, name);
  return value == nullptr ? "" : *value;
}

void AddCacheHeaders(bool hit, std::uint64_t age_ns, net::HttpResponse* response) {
  response->headers.emplace_back("X-Cache", hit ? "HIT" : "MISS");
  if (hit) response->headers.emplace_back("Age", std::to_string(age_ns / kSecond));
}

}  // namespace

Result<ResponseCache::Query> ResponseCache::QueryOf(const std::string& path, const frontend::consul::Request& request,
                                                    const net::HttpHeaders& headers) {
  const bool watched = std::ranges::any_of(kWatchedPaths, [&](auto prefix) { return path.starts_with(prefix); });
  const bool expires =
      path == "/v1/catalog/datacenters" || (path.starts_with("/v1/query/") && path.ends_with("/execute"));
  Query query{.reports_age = request.cached && (watched || expires), .index = request.index};
  if (query.reports_age) {
    const std::string header = coord::consul::Lower(HeaderOrEmpty(headers, "cache-control"));
    ASSIGN_OR_RETURN(const std::uint64_t age_max_ns, ParseCacheControl(header));
    if (expires) query.age_max_ns = age_max_ns;
  }
  const bool gossiped = path == "/v1/agent/members" || path == "/v1/event/list";
  if (gossiped && query.index != 0) query.index = UINT64_MAX;  // The index of events is a hash, and has no order.
  if ((!query.reports_age && !gossiped) || request.stale_ns_max != 0) return query;
  coord::consul::Pairs parameters = request.parameters;
  std::ranges::stable_sort(parameters, {}, &coord::consul::Pair::name);
  std::string target = frontend::consul::EscapeUrl(path) + "?cached&wait=60s";
  frontend::consul::Output key;
  key.Array().Base64({}, request.token).Base64({}, path);
  for (const auto& [name, value] : parameters) {
    if (std::ranges::count(kParametersOutsideKey, name) != 0) continue;
    key.Base64({}, name).Base64({}, value);
    target.append("&").append(frontend::consul::EscapeUrl(name)).append("=").append(frontend::consul::EscapeUrl(value));
  }
  if (watched) query.refresh_target = std::move(target);
  query.token = request.token;
  query.key = key.Take();
  return query;
}

void ResponseCache::Update(const Query& query, net::HttpResponse* response) {
  const bool hit = Erase(query.key);
  const std::size_t bytes = query.key.size() + response->body.size();
  net::HttpHeaders& headers = response->headers;
  if (query.key.empty() || response->status != 200 || bytes > kCachedBytesMax ||
      HeaderOrEmpty(headers, "Cache-Control") == "no-store")
    return;
  while (entries_.size() == kCachedResponsesMax || bytes_ + bytes > kCachedBytesMax)
    Erase(std::ranges::min_element(entries_, {}, [](const auto& entry) { return entry.second.stored_ns; })->first);
  const auto index = ParseLeadingInteger<std::uint64_t>(HeaderOrEmpty(headers, "X-Consul-Index"));
  const std::uint64_t age_ns = ParseLeadingInteger<std::uint64_t>(HeaderOrEmpty(headers, "Age")) * kSecond;
  std::erase_if(headers, [](const auto& header) { return header.first == "X-Cache" || header.first == "Age"; });
  entries_[query.key] = {*response, index, net::Reactor::NowNs(), age_ns};
  bytes_ += bytes;
  if (query.reports_age) AddCacheHeaders(hit || age_ns != 0, age_ns, response);
  if (query.refresh_target.empty() || refreshed_.size() == kRefreshedResponsesMax) return;
  if (refreshed_.try_emplace(query.key, executor_).second) Refresh(query);
}

void ResponseCache::Refresh(const Query& query) {
  const auto entry = entries_.find(query.key);
  if (entry == entries_.end()) {
    refreshed_.erase(query.key);
    return;
  }
  const std::string target = query.refresh_target + "&index=" + std::to_string(entry->second.index);
  const auto on_reply = [this, query](Result<net::HttpReply> reply) {
    const bool retry = IsOutage(reply) || (reply.ok() && reply->status == 429);
    if (!retry && entries_.contains(query.key)) {
      net::HttpResponse response = to_response_(std::move(reply));
      Update(query, &response);
    }
    refreshed_.at(query.key).Set(kRefreshPauseNs, [this, query] { Refresh(query); });
  };
  servers_.Send({{"GET", target, "", {{"x-consul-token", query.token}}}, kRefreshTimeoutNs}, on_reply);
}

std::optional<net::HttpResponse> ResponseCache::Find(const Query& query) const {
  const auto found = entries_.find(query.key);
  if (found == entries_.end()) return std::nullopt;
  const Entry& entry = found->second;
  const std::uint64_t age_ns = entry.initial_age_ns + net::Reactor::NowNs() - entry.stored_ns;
  if (age_ns >= query.age_max_ns || (query.index != 0 && entry.index <= query.index)) return std::nullopt;
  net::HttpResponse response = entry.response;
  if (query.reports_age) AddCacheHeaders(/*hit=*/true, age_ns, &response);
  return response;
}

bool ResponseCache::Erase(const std::string& key) {
  const auto erased = entries_.extract(key);
  if (erased) bytes_ -= erased.key().size() + erased.mapped().response.body.size();
  return !erased.empty();
}

}  // namespace quorate::cli::consul
