// Reads the certificate and key files that the flags name. This is done at startup, and to check a configuration.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "env/posix/tls_context.h"
#include "frontend/etcd/auth/jwt.h"
#include "node/config/config.h"

namespace quorate::server {

// Returns null if TLS is disabled. `prefix` is "peer-" for the peer links, and empty for the client port. An error
// names the flag and the file.
Result<std::shared_ptr<env::TlsContext>> OpenTls(const std::string& prefix, const env::TlsOptions& options);

// Reads the JWT keys of --auth-token. Returns null for simple tokens.
Result<std::shared_ptr<const frontend::etcd::JwtKeys>> ReadTokenKeys(const ServeConfig& config);

// Checks that the file of --databases is readable. Its content is validated by quorate-drivers.
Status CheckDatabases(const ServeConfig& config);
// With --require-auth, fails if a client certificate would be accepted on the peer port.
Status CheckSeparateCas(const ServeConfig& config);

// Checks that all of the files above can be read.
Status CheckSecrets(const ServeConfig& config);

}  // namespace quorate::server
