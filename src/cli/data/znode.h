// `quorate znode`: a look at the tree from the shell, as any client of ZooKeeper's port.
//
// Called by commands.cc. Thread rule: one thread. Invariant: reads are current: each follows a sync.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/common/connection.h"

namespace quorate::cli::zookeeper {

struct ZnodeArguments : ConnectionArguments {
  std::string verb;  // ls, get, stat, create, set, rm, watch
  std::string path = "/";
  std::optional<std::string> value;  // nothing: standard input
  std::int32_t version = -1;
  std::vector<std::int64_t> tokens;
  bool recursive = false, sequential = false;
  std::uint64_t count = 0;  // of events; 0: no end
};

int RunZnode(const ZnodeArguments& arguments);  // the exit status

}  // namespace quorate::cli::zookeeper
