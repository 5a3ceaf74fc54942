#include "server/console/consul_route.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/limits/refusals.h"
#include "frontend/consul/input.h"
#include "frontend/consul/output.h"
#include "frontend/etcd/http/query.h"

namespace quorate::server::console {
namespace {

constexpr std::size_t kConsulResponseBytesMax = 32 << 20;
constexpr std::array<std::string_view, 5> kReadablePaths = {"/v1/kv/", "/v1/catalog/", "/v1/health/",
                                                            "/v1/session/list", "/v1/quorate/services"};
// A list of the allowed parameters excludes blocking queries, recursive deletes and tokens in the URL.
constexpr std::array<std::string_view, 7> kAllowedParameters = {"keys",  "separator", "sizes", "limit",
                                                                "after", "cas",       "flags"};

bool IsAllowed(const net::HttpRequest& request) {
  const std::string_view target = request.target;
  const std::string_view query = target.substr(std::min(target.find('?'), target.size() - 1) + 1);
  for (std::string_view rest = query; !rest.empty();) {
    const std::string_view parameter = frontend::etcd::TakeParameter(&rest);
    if (std::ranges::count(kAllowedParameters, parameter.substr(0, parameter.find('='))) == 0) return false;
  }
  if (request.method == "GET")
    return std::ranges::any_of(kReadablePaths, [target](std::string_view path) { return target.starts_with(path); });
  return target.starts_with("/v1/kv/") && frontend::etcd::QueryNames(query, "cas");
}

}  // namespace

void ServeConsulRoute(consul::Port& port, const DataRequest& request, JsonCallback done) {
  frontend::consul::Input in(request.body);
  net::HttpRequest http{in["method"].Text(), in["target"].Text(), in["value"].Base64()};
  if (std::string token = in["token"].Text(); !token.empty()) http.headers.emplace_back("x-consul-token", token);
  if (const Status parsed = in.status(""); !parsed.ok()) return done(parsed);
  if (http.target.empty() || !IsAllowed(http))
    return done(Status::InvalidArgument("the console does not make this request"));
  port.ServeLocal(
      std::move(http), request.peer, {request.user, request.root},
      [done = std::move(done)](const net::HttpResponse& got) {
        if (got.body.size() > kConsulResponseBytesMax) {
          CountRefusal(Limit::kResponseSize, {});
          return done(Status(StatusCode::kResourceExhausted, "the list is too long for the console: use Consul's API"));
        }
        done(frontend::consul::Output().Object().Signed("status", got.status).Text("body", got.body).Take());
      });
}

}  // namespace quorate::server::console
