// Forwards an RPC to a service that the node itself runs on the main thread (coord::NodeCall). The request and the
// response stay serialized. Runs on the frontend's thread.
#pragma once

#include <string_view>

#include "coord/query.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

void ForwardToNode(coord::NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply);

void CallNode(coord::Backend& backend, coord::NodeCall call, const Reply& reply);

// Like ForwardToNode, for a request with the field `space`. Outside `default`, that field names the caller's space.
template <class Request, coord::NodeMethod method>
void ForwardWithinSpace(const Wiring& wiring, std::string_view message, const Reply& reply) {
  const Options& options = wiring.options;
  Request request;
  if (!ParseRequest(message, &request, reply)) return;
  if (options.node != nullptr) {
    if (!request.space().empty() && request.space() != options.space_name)
      return reply.Fail(
          {StatusCode::kPermissionDenied, "quorate: only root of the space default may name another space"});
    request.set_space(options.space_name);
  }
  CallNode(options.node != nullptr ? *options.node : wiring.backend, {method, request.SerializeAsString()}, reply);
}

}  // namespace quorate::frontend::etcd
