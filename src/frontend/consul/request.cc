#include "frontend/consul/request.h"

#include <algorithm>

#include "base/time_units.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "frontend/etcd/http/query.h"
#include "frontend/json/scanner.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kDefaultWaitNs = 300 * kSecond;
constexpr std::uint64_t kWaitMaxNs = 600 * kSecond;
constexpr std::size_t kParametersMax = 256;

// Rejects other namespaces and partitions, so that a client that names one never gets the data of the default one.
Status CheckTenant(const char* source, std::string_view name, const char* feature) {
  if (IsDefaultTenant(name)) return {};
  return BadRequest(std::string("Bad request: Invalid ") + source + " - " + feature +
                    " are a Consul Enterprise feature");
}

// An encoding with the weight zero, as in "gzip;q=0.0", is one that the client refuses.
bool AcceptsGzip(std::string_view accept_encoding) {
  return !accept_encoding.empty() && std::ranges::any_of(SplitList(accept_encoding), [](std::string_view element) {
    const std::size_t weight = element.find(';');
    const bool is_refused = weight != element.npos && element.find_first_of("123456789", weight) == element.npos;
    return !is_refused && Lower(Trim(element.substr(0, weight))) == "gzip";
  });
}

}  // namespace

[[gnu::flatten]] Status Request::Parse(std::string_view query, const net::HttpHeaders& headers) {
  while (!query.empty()) {
    const std::string_view pair = etcd::TakeParameter(&query);
    const std::size_t equals = pair.find('=');
    auto key = UnescapeUrl(pair.substr(0, equals), true);
    auto value = UnescapeUrl(equals == pair.npos ? "" : pair.substr(equals + 1), true);
    if (!key || !value || parameters.size() == kParametersMax) return BadRequest("Invalid query string");
    parameters.push_back({*std::move(key), *std::move(value)});
  }
  const auto header = [&headers](std::string_view field) {
    const std::string* value = net::FindHeader(headers, field);
    return value == nullptr ? std::string_view() : *value;
  };
  constexpr std::string_view kBearer = "bearer ";
  token = (*this)["token"];
  if (token.empty()) token = header("x-consul-token");
  if (token.empty() && Lower(header("authorization")).starts_with(kBearer))
    token = Trim(header("authorization").substr(kBearer.size()));
  node = header(kNodeHeader).substr(0, kNameBytesMax);
  // Agents of all versions add a token header to the requests that they forward, so no client can pose as its agent.
  if (!node.empty() && net::FindHeader(headers, "x-consul-token") == nullptr) node_secret = header(kNodeSecretHeader);
  wants_text = header("accept").starts_with("text/plain") || (*this)["format"] == "text";
  wants_prometheus = (*this)["format"] == "prometheus" ||
                     header("accept").find("application/openmetrics-text") != std::string_view::npos;
  // An agent keeps the responses to ?cached reads for all of its clients, whichever encodings they accept.
  accepts_gzip = AcceptsGzip(header("accept-encoding")) && (node.empty() || !Has("cached"));
  RETURN_IF_ERROR(CheckTenant("query parameter: \"ns\"", (*this)["ns"], "Namespaces"));
  RETURN_IF_ERROR(CheckTenant("query parameter: \"partition\"", (*this)["partition"], "Partitions"));
  RETURN_IF_ERROR(CheckTenant("header: \"X-Consul-Namespace\"", header("x-consul-namespace"), "Namespaces"));
  RETURN_IF_ERROR(CheckTenant("header: \"X-Consul-Partition\"", header("x-consul-partition"), "Partitions"));
  RETURN_IF_ERROR(ParseConsistency());
  return ParseWait();
}

Status Request::ParseConsistency() {
  if (const std::string& text = (*this)["max_stale"]; !text.empty()) {
    const Result<std::int64_t> ns = ParseGoDuration(text);
    if (!ns.ok()) return BadRequest("Invalid max_stale value " + json::Quoted(text));
    // Without these parameters, a read with a bound of zero is linearizable anyway.
    if (*ns > 0 || Has("stale") || Has("cached"))
      stale_ns_max = static_cast<std::uint64_t>(std::max<std::int64_t>(*ns, 1));
  }
  stale = Has("stale") || stale_ns_max != 0;
  consistent = Has("consistent");
  cached = Has("cached");
  if (!consistent || (!stale && !cached)) return {};
  return BadRequest(std::string("Cannot specify ?") + (stale ? "stale" : "cached") +
                    " with ?consistent, conflicting semantics.");
}

Status Request::ParseWait() {
  wait_ns = kDefaultWaitNs;
  if (const std::string& text = (*this)["wait"]; !text.empty()) {
    const Result<std::int64_t> ns = ParseGoDuration(text);
    if (!ns.ok()) return BadRequest("Invalid wait time");
    if (*ns > 0) wait_ns = std::min(static_cast<std::uint64_t>(*ns), kWaitMaxNs);
  }
  if (const std::string& text = (*this)["index"]; !text.empty()) {
    const Result<std::uint64_t> number = ParseUnsigned(text);
    if (!number.ok()) return BadRequest("Invalid index");
    index = *number;
  }
  return {};
}

[[gnu::flatten]] bool Request::Has(std::string_view parameter) const {
  return std::ranges::find(parameters, parameter, &Pair::name) != parameters.end();
}

const std::string& Request::operator[](std::string_view parameter) const {
  static const std::string none;
  const auto found = std::ranges::find(parameters, parameter, &Pair::name);
  return found == parameters.end() ? none : found->value;
}

Strings Request::All(std::string_view parameter) const {
  Strings values;
  for (const Pair& pair : parameters) {
    if (pair.name == parameter) values.push_back(pair.value);
  }
  return values;
}

}  // namespace quorate::frontend::consul
