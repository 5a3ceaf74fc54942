// ProbePort serves etcd's --listen-metrics-urls. It answers /metrics, /health, /livez, /readyz and /version as the
// client port does. It never serves keys, because such a port is usually open to unauthenticated clients.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <utility>

#include "net/http/http_server.h"

namespace quorate::server {

class ProbePort final : public net::HttpService {
 public:
  explicit ProbePort(net::HttpService& client_port) : client_port_(client_port) {}

  // OpenHttp is deliberately not forwarded, because it would expose the JSON gateway.
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    client_port_.Handle(request, std::move(done));
  }

 private:
  net::HttpService& client_port_;
};

}  // namespace quorate::server
