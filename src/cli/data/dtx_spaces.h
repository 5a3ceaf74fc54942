// Implements the parts of `quorate dtx` that involve only spaces and therefore do not need quorate-drivers. Both
// functions block, print their result and return the exit status.
#pragma once

#include <string>

#include "toolkit/connection.h"

namespace quorate::cli {

struct DtxRunArguments : ConnectionArguments {
  std::string steps_file;
  std::string id;
  std::string time_limit;
  std::string commit_protocol;
  std::string password_file;
  bool dry_run = false;
};
// Runs the steps file as one cross-space transaction. The exit status is 3 if the outcome is unknown.
int RunCrossSpaceTransaction(DtxRunArguments arguments);

// Lists the keys that open transactions have locked in spaces, for `dtx ls`.
int ListIntentLocks(client::EtcdClient& store, bool json);

}  // namespace quorate::cli
