// etcdserverpb.Maintenance.Downgrade: checks what was asked as etcd 3.5 does. Quorate has one version of its API: there
// is none to go back to, so every well-formed target is an invalid one, and no job is ever under way.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

void Downgrade(const Wiring& wiring, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
