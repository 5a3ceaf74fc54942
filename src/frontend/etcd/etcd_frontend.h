// EtcdFrontend: etcd's v3 API over a coord::Backend. Bytes of the client port <-> requests, nothing else.
//
// Made by server/ and given to net's server for one reactor; tests drive it with a fake ServerCall. Thread rule: that
// reactor's thread.
//
// Lifetime: backend, executor and random outlive the frontend, and every call's OnDone comes before its end. Answers of
// the backend that come later go nowhere.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/etcd/common/wiring.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

class Gateway;
struct HealthAnswers;
struct Services;
struct RpcMethod;

class EtcdFrontend final : public net::GrpcService, public net::HttpService {
 public:
  EtcdFrontend(coord::Backend& backend, env::Executor& executor, env::Random& random, Options options = {});
  ~EtcdFrontend() override;

  // What /metrics answers; without it there is no such path.
  void ServeMetrics(std::function<std::string()> render);
  const HealthAnswers& health_answers() const;
  const Options& options() const;
  AuthService& auth_service();

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override;
  bool HasService(std::string_view service) const override;
  std::optional<bool> MayHaveRun(const Status& failed) const override;
  // "/package.Service/Method" of every method that opens, in order.
  static std::vector<std::string> Methods();
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override;
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest& request) override;

 private:
  std::unique_ptr<Services> services_;
  std::unique_ptr<Gateway> gateway_;
  const RpcMethod* latest_method_ = nullptr;  // Saves the look-up if the next call has the same method.
};

}  // namespace quorate::frontend::etcd
