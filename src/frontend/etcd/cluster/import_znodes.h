// Implements quorate.v1.Znodes/Import, which proposes one step of a ZooKeeper import. Runs on the frontend's thread.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

void ImportZnodes(const Wiring& wiring, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
