// Connects the calls of etcd's port to the request path (requests/request.h). Runs on the frontend's thread.
#pragma once

#include <memory>

#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/rpc_methods.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

// Names the space and the operation of a client's call.
void DescribeCall(const RpcMethod& method, const Options& options, net::ServerCall& call);
// Returns the method's handler. For a client's call, it takes the key from the first message, and holds back all
// messages until the call is admitted.
std::unique_ptr<net::CallHandler> OpenWithAdmission(Services& services, const RpcMethod& method, net::ServerCall& call,
                                                    std::shared_ptr<CallAuth> caller);

}  // namespace quorate::frontend::etcd
