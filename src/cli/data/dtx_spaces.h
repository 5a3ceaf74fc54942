// What `quorate dtx` does with spaces alone, for which it needs no quorate-drivers. Called by dtx.cc and
// dtx_drivers.cc; both functions print, and give the exit status.
#pragma once

#include <string>

#include "cli/common/connection.h"

namespace quorate::cli {

struct RunArguments : ConnectionArguments {
  std::string steps;
  std::string id;
  std::string limit;
  std::string commit;
  std::string password_file;
  bool dry_run = false;
};
int RunInSpaces(RunArguments arguments);

int ListIntentLocks(client::EtcdClient& store, bool json);

}  // namespace quorate::cli
