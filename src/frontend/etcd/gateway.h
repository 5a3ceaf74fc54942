// Gateway: etcd's JSON over HTTP/1.1, POST /v3/kv/range and so on: each request is an in-process call of the handlers
// that answer gRPC, so what they check is checked here too.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. Paths, the JSON of messages, the shape of errors and the
// HTTP status of each code are those of etcd 3.4 and 3.5 (docs/reference/etcd.md). A streaming answer is one line
// {"result":{...}} for each message, fed as its client takes it; a client that goes away ends the call. A websocket on
// such a path is the same request, whose body the client writes line by line.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "env/executor.h"
#include "frontend/etcd/http/gateway_call.h"
#include "net/http/grpc_server.h"
#include "net/http/http_server.h"

namespace quorate::frontend::etcd {

class Gateway {
 public:
  using Open = OpenCall;

  // The calls carry the client's certificate only if `uses_certificates` is set. AccessRules decides whether it counts.
  Gateway(env::Executor& executor, Open open, bool uses_certificates = false)
      : executor_(executor), open_(std::move(open)), uses_certificates_(uses_certificates) {}

  static bool IsPath(std::string_view target);
  // Of every path below /v3/ the gRPC method that it stands for, as "/package.Service/Method".
  static std::map<std::string, std::string> Paths();
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange);

 private:
  const GatewayMethod* Find(std::string_view path);

  env::Executor& executor_;
  const Open open_;
  const bool uses_certificates_;
  std::unordered_map<std::string_view, GatewayMethod> methods_;  // filled at the first request
};

}  // namespace quorate::frontend::etcd
