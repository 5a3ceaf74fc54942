// NodeCallDispatcher passes each call of a frontend to the service that has registered its method.
//
// Runs on the main thread. The services register all methods before a frontend starts.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "frontend/etcd/common/node_backend.h"

namespace quorate::server {

using frontend::etcd::NodeCall;
using frontend::etcd::NodeMethod;
using frontend::etcd::NodeResponse;
using CallReply = std::function<void(Result<std::string>)>;  // Takes the serialized response.

inline Result<NodeResponse> ToNodeResponse(Result<std::string> message) {
  if (!message.ok()) return message.status();
  return NodeResponse{*std::move(message)};
}

class NodeCallDispatcher final : public frontend::etcd::NodeBackend {
 public:
  using RawHandler = std::function<void(NodeCall call, Done done)>;

  // Calls `handler(request, reply)` for each well-formed call of `method`. The handler may take a third argument, which
  // is the call's coord::Origin or its coord::RequestContext.
  template <class Request, class Handler>
  void Register(NodeMethod method, Handler handler) {
    RegisterRaw(method, [handler = std::move(handler)](const NodeCall& call, Done done) {
      const CallReply reply = [done = std::move(done)](Result<std::string> message) {
        done(ToNodeResponse(std::move(message)));
      };
      Request request;
      if (!request.ParseFromString(call.request)) {
        reply(Status::InvalidArgument("quorate: the request is malformed"));
        return;
      }

      if constexpr (std::is_invocable_v<const Handler&, Request, CallReply>) {
        handler(request, reply);
      } else if constexpr (std::is_invocable_v<const Handler&, Request, CallReply, coord::Origin>) {
        handler(request, reply, call.origin);
      } else {
        handler(request, reply, call.context);
      }
    });
  }

  // Registers a handler that needs the whole call, and parses the request itself.
  void RegisterRaw(NodeMethod method, RawHandler handler) { handlers_[method] = std::move(handler); }

  void Call(NodeCall call, Done done) override {
    const auto handler = handlers_.find(call.method);
    CHECK(handler != handlers_.end()) << "no service has registered method " << static_cast<int>(call.method);
    handler->second(std::move(call), std::move(done));
  }

 private:
  std::map<NodeMethod, RawHandler> handlers_;
};

}  // namespace quorate::server
