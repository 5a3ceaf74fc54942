// Connects the calls of etcd's port to the request path (requests/request.h). Runs on the frontend's thread.
#pragma once

#include <memory>

#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/rpc_methods.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

// Names the space and the operation of a client's call.
void DescribeCall(const RpcMethod& method, const Options& options, net::ServerCall& call);
// Returns a handler that takes the key from the first message, and holds back all messages until the call is admitted.
std::unique_ptr<net::CallHandler> WithAdmission(const RpcMethod& method, net::ServerCall& call,
                                                std::unique_ptr<net::CallHandler> handler);

}  // namespace quorate::frontend::etcd
