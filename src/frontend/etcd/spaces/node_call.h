// AskNode: a method that the node answers itself, on its home thread (coord::NodeCall). Request and answer pass as they
// are.
//
// Called by EtcdFrontend. Thread rule: the reactor's thread.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"

namespace quorate::frontend::etcd {

void ForwardToNode(std::string_view method, Services& services, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
