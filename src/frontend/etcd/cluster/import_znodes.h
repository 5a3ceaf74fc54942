// quorate.v1.Znodes/Import. Called by EtcdFrontend. Thread rule: the reactor's thread.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"

namespace quorate::frontend::etcd {

void ImportZnodes(Services& services, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
