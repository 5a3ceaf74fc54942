// Implements `quorate lock` and `quorate elect`. They follow etcd's lock and election recipes, so they interoperate
// with other etcd clients. Both functions block until Ctrl-C, or for a lock until its command exits, and return the
// exit status. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "toolkit/connection.h"

namespace quorate::cli {

struct LockArguments : ConnectionArguments {
  std::string name;
  std::int64_t ttl_seconds = 10;
  std::vector<std::string> command;
};

struct ElectArguments : ConnectionArguments {
  std::string name;
  std::string value;
  bool value_given = false;
  bool listen = false;
};

int RunLock(const LockArguments& arguments);
int RunElect(const ElectArguments& arguments);

}  // namespace quorate::cli
