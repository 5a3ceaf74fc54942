// What `quorate dtx` does with spaces alone, for which it needs no quorate-drivers. Called by dtx.cc and
// dtx_drivers.cc; both functions print, and give the exit status.
#pragma once

#include <string>

#include "cli/common/connection.h"

namespace quorate::cli {

struct DtxRunArguments : ConnectionArguments {
  std::string steps_file;
  std::string id;
  std::string time_limit;
  std::string commit_protocol;
  std::string password_file;
  bool dry_run = false;
};
int RunCrossSpaceTransaction(DtxRunArguments arguments);

int ListIntentLocks(client::EtcdClient& store, bool json);

}  // namespace quorate::cli
