// Implements `quorate import zookeeper` (docs/guide/from-zookeeper.md). The command mirrors the running ensemble, if
// one is given. At the switchover, it makes the copy identical to the state on the stopped servers' disks.
//
// Quorate serves no ZooKeeper client until the last step, so the command is safe to run again before then. It runs on
// the calling thread.
#pragma once

#include <string>
#include <vector>

#include "toolkit/connection.h"

namespace quorate::cli::zookeeper {

struct ImportArguments {
  ConnectionArguments from, to;  // from.endpoints is empty if only files are imported.
  std::vector<std::string> directories;
  std::string voters;
  bool stopped = false;
  double unavailable_timeout_seconds = 60;
};

int RunImport(const ImportArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli::zookeeper
