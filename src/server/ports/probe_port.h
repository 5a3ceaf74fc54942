// ProbePort: etcd's --listen-metrics-urls. /metrics, /health, /livez, /readyz and /version as the client port answers
// them, and nothing of the keyspace: such a port asks nobody for a certificate or a password.
//
// Made by Node. Thread rule: the reactor's thread.
#pragma once

#include <functional>
#include <utility>

#include "net/http/http_server.h"

namespace quorate::server {

class ProbePort final : public net::HttpService {
 public:
  explicit ProbePort(net::HttpService& client_port) : client_port_(client_port) {}

  // The JSON gateway would be opened by OpenHttp, which is not passed on.
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    client_port_.Handle(request, std::move(done));
  }

 private:
  net::HttpService& client_port_;
};

}  // namespace quorate::server
