// Forwards an RPC to a service that the node itself runs on the main thread (coord::NodeCall). The request and the
// response stay serialized. Runs on the frontend's thread.
#pragma once

#include <string_view>

#include "coord/query.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

void ForwardToNode(coord::NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
