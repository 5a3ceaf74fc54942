#include "server/zookeeper/admin_http_ports.h"

#include <tuple>
#include <utility>

#include "base/lifetime_guard.h"
#include "base/log.h"
#include "env/pacer.h"
#include "net/http/http_server.h"
#include "net/server/listener.h"
#include "node/config/exposure.h"
#include "server/zookeeper/admin_commands.h"
#include "server/zookeeper/monitor_metrics.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kHttpConnectionsMax = 32;

using Route = net::HttpResponse (*)(ServerInfo&, std::string_view path, std::string_view query);

net::HttpResponse RouteCommands(ServerInfo& info, std::string_view path, std::string_view query) {
  const std::string& url = info.settings().admin.command_url;
  const std::string prefix = url.ends_with('/') ? url : url + "/";
  if (path == url || path == prefix) {
    std::string page;
    for (const std::string_view name : AdminCommandNames()) {
      page.append("<a href=\"").append(prefix).append(name).append("\">").append(name).append("</a>\n<br/>\n");
    }
    return {200, "text/html; charset=utf-8", page};
  }
  if (!path.starts_with(prefix)) return {.status = 404, .body = "see " + url + "\n"};
  AdminResponse response = RunAdminCommand(info, path.substr(prefix.size()), query);
  return {response.status, "application/json", std::move(response.json)};
}

net::HttpResponse RouteMetrics(ServerInfo& info, std::string_view path, std::string_view) {
  if (path != "/metrics") return {.status = 404, .body = "see /metrics\n"};
  return {200, "text/plain; version=0.0.4; charset=utf-8", PrometheusText(info)};
}

}  // namespace

class AdminHttpPorts::Endpoint final : public net::HttpService {
 public:
  Endpoint(const Port::Context& context, ServerInfo& info, Route route)
      : info_(info),
        route_(route),
        pacer_(context.executor, context.clock),
        listener_(context.reactor,
                  {.max_connections = kHttpConnectionsMax, .browsers = BrowserPolicyOf(context.config)}, nullptr,
                  this) {}
  ~Endpoint() override { listener_.Close(); }

  Status Listen(const env::ListenHost& host, std::uint16_t port) { return listener_.Listen(host, port).status(); }

  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    if (request.method != "GET" && request.method != "HEAD") return done({.status = 405, .body = "use GET\n"});
    // Pace the requests, because some commands list all ephemeral znodes or all watches.
    pacer_.Run(lifetime_.Guard([this, target = request.target, done = std::move(done)] {
      const std::string_view path = std::string_view(target).substr(0, target.find('?'));
      done(route_(info_, path, std::string_view(target).substr(path.size())));
    }));
  }

 private:
  ServerInfo& info_;
  const Route route_;
  env::Pacer pacer_;
  net::Listener listener_;
  LifetimeGuard lifetime_;
};

AdminHttpPorts::AdminHttpPorts(const Port::Context& context, ServerInfo& info) : context_(context), info_(info) {}
AdminHttpPorts::~AdminHttpPorts() = default;

Status AdminHttpPorts::Open(DeferredBinder& binder) {
  const AdminSettings& settings = info_.settings().admin;
  for (const auto& [key, address, route] :
       {std::tuple(std::string("admin.serverPort"), settings.admin_server, &RouteCommands),
        std::tuple(std::string("metricsProvider.httpPort"), settings.metrics, &RouteMetrics)}) {
    if (address.endpoint.port == 0) continue;
    const auto bind = [this, key = key, address = address, route = route](const Result<env::ListenHost>& host) {
      auto endpoint = std::make_unique<Endpoint>(context_, info_, route);
      const Status status = host.ok() ? endpoint->Listen(*host, address.endpoint.port) : host.status();
      if (!status.ok() && address.port_is_explicit) return Status(status.code(), key + ": " + status.message());
      status.ok() ? LogInfo(key + " is open on " + address.endpoint.ToString())
                  : LogWarn(key + " stays closed: " + status.message());
      endpoints_.push_back(std::move(endpoint));
      return Status::Ok();
    };
    RETURN_IF_ERROR(binder.Add(ZooKeeperBindAddress(context_.config, address.endpoint).host, bind));
  }
  return Status::Ok();
}

}  // namespace quorate::server::zookeeper
