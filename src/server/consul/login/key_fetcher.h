// Loads the keys of an auth method: from its configuration, its JWKS URL, or the URL that OpenID discovery names. The
// call blocks, so it runs on a background thread.
//
// A fetch has five seconds in all, follows at most three redirects and never from HTTPS to HTTP, and reads at most
// 256 KiB. Whoever writes the ACLs chooses the URL, and need not be the host's administrator. So errors never quote a
// response, and every hop must pass the network policy.
#pragma once

#include <vector>

#include "frontend/consul/login/signature_verifier.h"
#include "net/ip_address.h"
#include "server/consul/login/key_set.h"

namespace quorate::server::consul {

// Connects to a link-local address, where clouds serve credentials, only if `check_networks` allows it.
Result<KeySet> LoadKeySet(const frontend::consul::KeySource& source, std::vector<net::IpNetwork> check_networks);

}  // namespace quorate::server::consul
