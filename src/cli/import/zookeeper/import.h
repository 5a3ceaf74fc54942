// `quorate import zookeeper` (docs/guide/from-zookeeper.md): follows the live ensemble, if there is one, and at the
// switch makes the copy equal to what its stopped servers have on disk.
//
// Called by commands.cc. Thread rule: one thread. Invariant: until its last step the old ensemble is the only one that
// has served, and the command can be run again.
#pragma once

#include <string>
#include <vector>

#include "cli/common/connection.h"

namespace quorate::cli::zookeeper {

struct ImportArguments {
  ConnectionArguments from, to;  // from.endpoints may be empty
  std::vector<std::string> directories;
  std::string voters;
  bool stopped = false;
  double unavailable_timeout_seconds = 60;
};

int RunImport(const ImportArguments& arguments);  // the exit status

}  // namespace quorate::cli::zookeeper
