// Implements `quorate dtx serve`, which adds SQL transactions to an etcd cluster. It provides what a Quorate node
// would: the service quorate.v1.Transactions with its JSON gateway, recovery, and metrics.
//
// RunLedgerServer runs on the calling thread until SIGTERM or SIGINT.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "sql/service/remote_store.h"

namespace quorate::server {

struct LedgerServerOptions {
  env::HostPort listen;
  env::TlsOptions tls;  // For the `listen` port.
  std::vector<client::Endpoint> store;
  std::vector<std::string> recover_arguments;  // The arguments of `quorate-drivers recover`.
};

Status RunLedgerServer(const LedgerServerOptions& options);

}  // namespace quorate::server
