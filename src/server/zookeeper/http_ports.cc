#include "server/zookeeper/http_ports.h"

#include <tuple>

#include "base/log.h"
#include "env/pacer.h"
#include "net/http/http_server.h"
#include "net/server/listener.h"
#include "server/zookeeper/commands.h"
#include "server/zookeeper/figures.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kHttpConnectionsMax = 32;

using Route = net::HttpResponse (*)(Facts&, std::string_view path, std::string_view query);

net::HttpResponse RouteCommands(Facts& facts, std::string_view path, std::string_view query) {
  const std::string& url = facts.settings().words.command_url;
  const std::string folder = url.ends_with('/') ? url : url + "/";
  if (path == url || path == folder) {
    std::string page;
    for (const std::string_view name : CommandNames()) {
      page.append("<a href=\"").append(folder).append(name).append("\">").append(name).append("</a>\n<br/>\n");
    }
    return {200, "text/html; charset=utf-8", page};
  }
  if (!path.starts_with(folder)) return {.status = 404, .body = "see " + url + "\n"};
  return {200, "application/json", RunAdminCommand(facts, path.substr(folder.size()), query)};
}

net::HttpResponse RouteMetrics(Facts& facts, std::string_view path, std::string_view) {
  if (path != "/metrics") return {.status = 404, .body = "see /metrics\n"};
  return {200, "text/plain; version=0.0.4; charset=utf-8", PrometheusText(facts)};
}

}  // namespace

class HttpPorts::One final : public net::HttpService {
 public:
  One(const Port::Context& context, Facts& facts, Route route)
      : facts_(facts),
        route_(route),
        pacer_(context.executor, context.clock),
        listener_(context.reactor, {.max_connections = kHttpConnectionsMax}, nullptr, this) {}
  ~One() override { listener_.Close(); }

  Status Listen(const env::HostPort& at) { return listener_.Listen(at.host, at.port).status(); }

  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    if (request.method != "GET" && request.method != "HEAD") return done({.status = 405, .body = "use GET\n"});
    // Some commands list all znodes or all watches.
    pacer_.Run([this, alive = std::weak_ptr(alive_), target = request.target, done = std::move(done)] {
      if (alive.expired()) return;
      const std::string_view path = std::string_view(target).substr(0, target.find('?'));
      done(route_(facts_, path, std::string_view(target).substr(path.size())));
    });
  }

 private:
  Facts& facts_;
  const Route route_;
  env::Pacer pacer_;
  net::Listener listener_;
  const std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

HttpPorts::HttpPorts(const Port::Context& context, Facts& facts) : context_(context), facts_(facts) {}
HttpPorts::~HttpPorts() = default;

Status HttpPorts::Open() {
  open_.clear();
  const WordsSettings& settings = facts_.settings().words;
  for (const auto& [key, address, route] :
       {std::tuple(std::string("admin.serverPort"), settings.admin, &RouteCommands),
        std::tuple(std::string("metricsProvider.httpPort"), settings.metrics, &RouteMetrics)}) {
    if (address.at.port == 0) continue;
    const Status bound = open_.emplace_back(std::make_unique<One>(context_, facts_, route))->Listen(address.at);
    if (!bound.ok() && address.named) return {bound.code(), key + ": " + bound.message()};
    bound.ok() ? LogInfo(key + " is open on " + address.at.ToString())
               : LogWarn(key + " stays closed: " + bound.message());
  }
  return Status::Ok();
}

}  // namespace quorate::server::zookeeper
