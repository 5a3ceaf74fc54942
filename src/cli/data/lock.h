// `quorate lock` and `quorate elect`: etcd's recipes, which work together with those of its other clients.
//
// Called by commands.cc and by the program called etcdctl. Thread rule: one thread; they run until Ctrl-C or the end of
// their command.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/common/connection.h"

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
