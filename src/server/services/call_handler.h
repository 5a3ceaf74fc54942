// Connects a service to the calls that the frontend forwards to this node in serialized form. Main thread.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "coord/machine_backend.h"

namespace quorate::server {

using CallReply = std::function<void(Result<std::string>)>;

// Calls `handler(request, reply)` for each well-formed call of `method`.
template <class Request, class Handler>
void RegisterCallHandler(coord::MachineBackend& backend, coord::NodeMethod method, Handler handler) {
  backend.RegisterCallHandler(
      method,
      [handler = std::move(handler)](const coord::RequestContext&, const std::string& encoded, const CallReply& reply) {
        Request request;
        if (!request.ParseFromString(encoded))
          return reply(Status::InvalidArgument("quorate: the request is malformed"));
        handler(request, reply);
      });
}

}  // namespace quorate::server
