// Implements Spaces.Count, which returns the contents of the caller's space. Runs on the frontend's thread.
#pragma once

#include <string_view>

#include "coord/contents.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::v1 {
class Contents;
}

namespace quorate::frontend::etcd {

void CountContents(const Wiring& wiring, std::string_view message, const Reply& reply);
v1::Contents ToMessage(const coord::Contents& contents);  // Any thread.

}  // namespace quorate::frontend::etcd
