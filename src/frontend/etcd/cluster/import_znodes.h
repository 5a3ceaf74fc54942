// Implements quorate.v1.Znodes/Import, which proposes one step of a ZooKeeper import. Runs on the frontend's thread.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"

namespace quorate::frontend::etcd {

void ImportZnodes(Services& services, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
