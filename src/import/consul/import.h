// Implements `quorate import consul` (docs/guide/from-consul.md). The command copies a running Consul and then follows
// its changes. At the switchover, it verifies that writes to Consul have stopped and that the copy is identical.
//
// The import never writes to Consul, so it is safe to run again. It runs on the calling thread.
#pragma once

#include <string>
#include <vector>

#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

struct ImportArguments {
  ServerPoolArguments from, to;
  std::string snapshot;  // A file of Consul's to import in place of `from`.
  std::vector<std::string> directories;
  double grace_seconds = 900;  // For how long after the import a node or TTL check may go without a report.
  bool once = false, replace = false, drop_unsupported = false, json = false;
};

int RunImport(const ImportArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli::consul
