// The files with certificates and keys that flags name, read: by the node at its start, and to check the flags.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "env/posix/tls_context.h"
#include "frontend/etcd/auth/jwt.h"
#include "node/config/config.h"

namespace quorate::server {

// Null without TLS. `prefix` is "peer-" for the members' links; INVALID_ARGUMENT names the flag and the file.
Result<std::shared_ptr<env::TlsContext>> OpenTls(const std::string& prefix, const env::TlsOptions& options);

// The keys of --auth-token; null when it needs none.
Result<std::shared_ptr<const frontend::etcd::JwtKeys>> ReadTokenKeys(const ServeConfig& config);

// The file of --databases is there. What stands in it is for quorate-drivers to judge.
Status CheckDatabases(const ServeConfig& config);

// All of them can be read.
Status CheckSecrets(const ServeConfig& config);

}  // namespace quorate::server
