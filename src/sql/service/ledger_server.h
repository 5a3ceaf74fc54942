// LedgerServer: `quorate dtx serve`. Does beside an etcd what a member of Quorate does for transactions over databases:
// quorate.v1.Transactions with its JSON gateway, the end of what programs leave behind, and metrics.
//
// Called by cli/. Thread rule: RunLedgerServer owns the calling thread, until SIGTERM or SIGINT.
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
  env::TlsOptions tls;  // of that port
  std::vector<StoreAddress> store;
  std::vector<std::string> recover_arguments;  // the arguments of `quorate-drivers recover`
};

Status RunLedgerServer(const LedgerServerOptions& options);

}  // namespace quorate::server
