// Connects a service to the calls that the frontend forwards to this node in serialized form. Main thread.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "coord/machine_backend.h"

namespace quorate::server {

using CallReply = std::function<void(Result<std::string>)>;

// Calls `handler(request, reply)` for each well-formed call of `method`. A handler that changes something takes the
// call's origin as a third argument.
template <class Request, class Handler>
void RegisterCallHandler(coord::MachineBackend& backend, coord::NodeMethod method, Handler handler) {
  backend.RegisterCallHandler(method,
                              [handler = std::move(handler)](const coord::RequestContext&, const coord::NodeCall& call,
                                                             const CallReply& reply) {
                                Request request;
                                if (!request.ParseFromString(call.request))
                                  return reply(Status::InvalidArgument("quorate: the request is malformed"));
                                if constexpr (std::is_invocable_v<const Handler&, Request, CallReply>) {
                                  handler(request, reply);
                                } else {
                                  handler(request, reply, call.origin);
                                }
                              });
}

}  // namespace quorate::server
