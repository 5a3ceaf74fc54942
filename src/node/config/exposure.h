// Derives from the settings how a node protects its data against callers who use another port than the data's own.
// frontend/etcd/auth/access_rules.h and net/http/browser_policy.h enforce the results. These are pure functions.
#pragma once

#include "coord/space/space_table.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/browser_policy.h"
#include "node/config/config.h"

namespace quorate::server {

// A space guards its administration if it has a ZooKeeper port, or a Consul port with ACLs, unless the node runs with
// --insecure. Root of `default` reaches all spaces, so `default` also guards it if any space does, or has its own CA.
frontend::etcd::SpaceProtection ProtectionOf(const ServeConfig& config, const coord::Space& space);
frontend::etcd::SpaceProtection ProtectionOfDefault(const ServeConfig& config, const coord::SpaceTable& table);

net::BrowserPolicy BrowserPolicyOf(const ServeConfig& config);

}  // namespace quorate::server
