#include "frontend/etcd/gateway.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <utility>

#include "base/check.h"
#include "base/quantities.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/rpc_methods.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::string_view kPrefix = "/v3/";
constexpr std::string_view kOldPrefix = "/v3beta/";

GatewayMethod MethodOf(const RpcMethod& rpc) {
  std::string full_name(rpc.path.substr(1));
  full_name[full_name.find('/')] = '.';
  const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(full_name);
  CHECK(method != nullptr) << full_name;
  auto& factory = *google::protobuf::MessageFactory::generated_factory();
  GatewayMethod made;
  made.grpc_path = rpc.path;
  made.request = factory.GetPrototype(method->input_type());
  made.response = factory.GetPrototype(method->output_type());
  made.takes_stream = method->client_streaming();
  made.gives_stream = method->server_streaming();
  return made;
}

}  // namespace

bool Gateway::IsPath(std::string_view target) {
  return target.starts_with(kPrefix) || target.starts_with(kOldPrefix);
}

std::map<std::string, std::string> Gateway::Paths() {
  std::map<std::string, std::string> paths;
  for (const RpcMethod& rpc : RpcMethods()) {
    for (const std::string_view path : SplitList(rpc.gateway_paths)) paths.emplace(path, rpc.path);
  }
  return paths;
}

const GatewayMethod* Gateway::Find(std::string_view path) {
  if (methods_.empty()) {
    for (const RpcMethod& rpc : RpcMethods()) {
      for (const std::string_view route : SplitList(rpc.gateway_paths)) methods_.emplace(route, MethodOf(rpc));
    }
  }
  const auto found = methods_.find(path);
  return found == methods_.end() ? nullptr : &found->second;
}

std::unique_ptr<net::HttpHandler> Gateway::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  std::string_view path = request.target;
  path = path.substr(0, path.find('?'));
  path.remove_prefix((path.starts_with(kPrefix) ? kPrefix : kOldPrefix).size());
  const GatewayMethod* method = Find(path);
  if (method == nullptr || request.method != "POST") {
    net::HttpResponse refusal =
        method == nullptr ? PlainText(404, "Not Found\n") : PlainText(405, "Method Not Allowed\n");
    AddCrossOriginHeaders(&refusal);
    exchange.Respond(std::move(refusal));
    return nullptr;
  }
  if (!uses_certificates_) request.certificate_name.clear();
  auto call = std::make_unique<GatewayCall>(*method, request, exchange, executor_, open_);
  call->Start();
  return call;
}

}  // namespace quorate::frontend::etcd
