// Implements `quorate znode`, which reads, writes and watches znodes as an ordinary ZooKeeper client. It sends a sync
// before it reads, so the results are not stale. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "toolkit/connection.h"

namespace quorate::cli::zookeeper {

struct ZnodeArguments : ConnectionArguments {
  std::string verb;  // One of ls, get, stat, create, set, rm and watch.
  std::string path = "/";
  std::optional<std::string> value;  // If absent, `set` reads standard input.
  std::int32_t version = -1;
  std::vector<std::int64_t> tokens;  // Fencing tokens from --fence.
  bool recursive = false, sequential = false;
  std::uint64_t count = 0;  // `watch` exits after this many events. Zero means no limit.
};

int RunZnode(const ZnodeArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli::zookeeper
