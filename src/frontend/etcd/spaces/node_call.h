// Forwards RPCs to the services of the node (common/node_backend.h). Runs on the frontend's thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "coord/space/types.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/node_backend.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

// Describes the RPC that `reply` belongs to. REQUIRES reply.live()
NodeCall MakeNodeCall(NodeMethod method, const Options& options, std::string request, const Reply& reply);

// Sends `call` to `node`, and the response to the client. If the service asks for a reservation instead, `reserve`
// receives its size.
void CallNode(NodeBackend* node, NodeCall call, const Reply& reply,
              std::function<void(std::uint64_t bytes)> reserve = nullptr);

// Forwards an RPC that concerns the whole cluster. It is refused outside `default`, because the frontend has only
// checked that the caller is root of its own space.
void ForwardToNode(NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply);

// Forwards a request with the field `space`. Outside `default`, that field names the caller's space.
template <class Request, NodeMethod method>
void ForwardWithinSpace(const Wiring& wiring, std::string_view message, const Reply& reply) {
  const Options& options = wiring.options;
  Request request;
  if (!reply.live() || !ParseRequest(message, &request, reply)) return;
  if (options.space != coord::kSystemGroup) {
    if (!request.space().empty() && request.space() != options.space_name)
      return reply.Fail(
          {StatusCode::kPermissionDenied, "quorate: only root of the space default may name another space"});
    request.set_space(options.space_name);
  }
  CallNode(options.node, MakeNodeCall(method, options, request.SerializeAsString(), reply), reply);
}

}  // namespace quorate::frontend::etcd
