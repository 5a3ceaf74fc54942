// Validates --require-auth, and expands --tls-dir. The functions may be called from any thread.
//
// Without the flag, each protocol is open until someone stores users or ACLs in the space. A new or restored space is
// therefore open, and its first caller can make itself the administrator. The flag reverses that default. It does not
// depend on stored state, so it holds from the first accepted connection, and in every space:
//
//   etcd       AuthGate admits the administrator's certificate, or a user of a space whose users are enabled.
//              CrossSpaceService applies the same rule to each part of a transaction.
//   Consul     Call admits the administrator's certificate, or an ACL token other than the anonymous one.
//   ZooKeeper  Socket and ConnectionRelay close a connection whose certificate was not issued for the space.
//   pages      The HTTP filters and Front withhold everything that contains names, unless the caller has a certificate.
//
// coord/auth/certificate_scope.h defines the administrator. A listener that has no such gate is refused here. The flag
// is local to a member, so a cluster is closed only if all its members have it.
#pragma once

#include "base/result.h"
#include "coord/space/types.h"
#include "node/config/config.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server {

// Fills in the TLS flags and ZooKeeper's key stores from the files in --tls-dir. Explicit settings take precedence.
void ApplyTlsDir(ServeFlags* flags, zookeeper::Properties* properties);

// Implements --listed-keys. Each port with TLS gets a list of keys, which is empty at first.
Status RequireListedKeys(ServeConfig* config);

// If `config` has require_auth, returns INVALID_ARGUMENT with the name of a setting that would let in a caller without
// credentials.
Status CheckRequireAuth(const ServeConfig& config);

// Performs the same check for the port of a space. `tls` says whether the port would use TLS.
Status CheckSpacePortRequiresAuth(const ServeConfig& config, coord::SpacePort::Wire protocol, bool tls);

}  // namespace quorate::server
