#include "frontend/etcd/http/http_endpoints.h"

#include <string>
#include <string_view>
#include <utility>

#include "base/version.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/http/query.h"
#include "frontend/etcd/kv/convert.h"

namespace quorate::frontend::etcd {
namespace {

net::HttpResponse Text(int status, std::string body) {
  net::HttpResponse response;
  response.status = status;
  response.body = std::move(body);
  return response;
}

net::HttpResponse Healthy() {
  return Text(200, R"({"health":"true","reason":""})");
}

// `reason` is a fixed text or an error of ours: nothing in it needs escaping.
net::HttpResponse Unhealthy(std::string_view reason) {
  return Text(503, R"({"health":"false","reason":")" + std::string(reason) + "\"}\n");
}

// What Go's http.Error makes of a method that is not taken.
net::HttpResponse OnlyGet() {
  net::HttpResponse response = PlainText(405, "Method Not Allowed\n");
  response.headers.emplace_back("Allow", "GET");
  return response;
}

std::string HtmlEscaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    switch (c) {
      case '&':
        escaped += "&amp;";
        break;
      case '<':
        escaped += "&lt;";
        break;
      case '>':
        escaped += "&gt;";
        break;
      case '"':
        escaped += "&#34;";
        break;
      case '\'':
        escaped += "&#39;";
        break;
      default:
        escaped += c;
    }
  }
  return escaped;
}

// As Go's http.Redirect: words for who reads pages, and none for who posts.
net::HttpResponse Moved(const std::string& where, const std::string& method) {
  const bool reads = method == "GET" || method == "HEAD";
  net::HttpResponse response =
      Text(301, reads ? "<a href=\"" + HtmlEscaped(where) + "\">Moved Permanently</a>.\n\n" : "");
  response.content_type = reads ? "text/html; charset=utf-8" : "";
  response.headers.emplace_back("Location", where);
  return response;
}

}  // namespace

void HttpEndpoints::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  const std::string_view target = request.target;
  const std::size_t question = target.find('?');
  const std::string_view path = target.substr(0, question);
  const std::string_view query = question == std::string_view::npos ? std::string_view() : target.substr(question + 1);
  const bool get = request.method == "GET";
  if (const std::string clean = CleanPath(path); clean != path && path.starts_with('/')) {
    return done(Moved(clean + std::string(target.substr(path.size())), request.method));
  }
  if (path == "/metrics" && metrics_) return done(Metrics());  // whatever the method, as etcd
  if (path == "/version") return done(get ? Version() : OnlyGet());
  if (get && checks_.Handle(path, query, done)) return;
  if (!get && (path == "/health" || HealthChecks::IsPath(path))) return done(OnlyGet());
  if (path != "/health") return done(PlainText(404, "404 page not found\n"));
  done = [answers = health_answers_, done = std::move(done)](net::HttpResponse response) {
    ++(response.status == 200 ? answers->healthy : answers->unhealthy);
    done(std::move(response));
  };
  Health(std::string(query), std::move(done));
}

// Alarms are looked at last: behind the barrier this member knows of those that others have raised or ended.
void HttpEndpoints::Health(const std::string& query, std::function<void(net::HttpResponse)> done) {
  const auto judge = [this, query, done = std::move(done)](const net::HttpResponse& otherwise) {
    wiring_.backend.Read({}, coord::StatusQuery(), [=](const Result<coord::Answer>& status) {
      if (!status.ok()) return done(Unhealthy("RANGE ERROR:" + status.status().message()));
      for (const coord::Alarm& alarm : std::get<coord::StatusInfo>(status->body).alarms) {
        const std::string_view name = AlarmName(alarm.type);
        if (!QueryHas(query, "exclude", name)) return done(Unhealthy("ALARM " + std::string(name)));
      }
      done(otherwise);
    });
  };
  if (QueryIs(query, "serializable", "true")) return judge(Healthy());  // reading this member's state cannot fail
  const coord::ClusterView view = wiring_.backend.cluster();
  if (!view.leader) return judge(Unhealthy("RAFT NO LEADER"));
  const coord::ServingRules& rules = coord::RulesOf(view.serving_state);
  if (!rules.ready) return judge(Unhealthy("RANGE ERROR:" + std::string(rules.reason)));
  wiring_.backend.ReadBarrier({}, [judge](const Status& status) {
    judge(status.ok() ? Healthy() : Unhealthy("RANGE ERROR:" + status.message()));
  });
}

net::HttpResponse HttpEndpoints::Version() const {
  const Options& options = wiring_.options;
  const std::string cluster_version = MajorAndMinor(options.server_version) + ".0";
  net::HttpResponse response =
      Text(200, R"({"etcdserver":")" + options.server_version + R"(","etcdcluster":")" + cluster_version +
                    R"(","storage":")" + cluster_version + R"(","quorate":")" + std::string(quorate::Version()) +
                    R"(","commit":")" + std::string(Commit()) + "\"}");
  response.content_type = "application/json";
  return response;
}

net::HttpResponse HttpEndpoints::Metrics() const {
  net::HttpResponse response = Text(200, metrics_());
  response.content_type = "text/plain; version=0.0.4; charset=utf-8";
  return response;
}

}  // namespace quorate::frontend::etcd
