// The gRPC project's own services: grpc.health.v1.Health, and grpc.reflection.v1 and v1alpha.ServerReflection.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. As etcd's: the one service whose health is known is the
// server itself (""), and it is SERVING as long as it answers.
#pragma once

#include <memory>
#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

void CheckHealth(std::string_view message, const Reply& reply);
std::unique_ptr<net::CallHandler> OpenHealthWatch(net::ServerCall& call);
std::unique_ptr<net::CallHandler> OpenReflection(net::ServerCall& call);

}  // namespace quorate::frontend::etcd
