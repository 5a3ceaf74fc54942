// The plain HTTP endpoints of etcd's client port: /health, /livez, /readyz, /version, /metrics. Everything else is 404.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. What a monitoring system makes of /health is etcd's: 200
// with
// {"health":"true"} or 503 with the reason. ?serializable=true asks about this member alone; ?exclude=ALARM leaves an
// alarm out of account.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/http/health_checks.h"
#include "net/http/http_server.h"

namespace quorate::frontend::etcd {

// What /health has answered since the start.
struct HealthAnswers {
  std::uint64_t healthy = 0;
  std::uint64_t unhealthy = 0;
};

class HttpEndpoints {
 public:
  explicit HttpEndpoints(const Wiring& wiring) : wiring_(wiring) {}
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done);
  void ServeMetrics(std::function<std::string()> render) { metrics_ = std::move(render); }
  const HealthAnswers& health_answers() const { return *health_answers_; }

 private:
  void Health(const std::string& query, std::function<void(net::HttpResponse)> done);
  net::HttpResponse Version() const;
  net::HttpResponse Metrics() const;

  const Wiring& wiring_;
  HealthChecks checks_{wiring_};
  const std::shared_ptr<HealthAnswers> health_answers_ = std::make_shared<HealthAnswers>();
  std::function<std::string()> metrics_;  // empty: there is no such path
};

}  // namespace quorate::frontend::etcd
