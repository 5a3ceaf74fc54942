// `quorate import consul` (docs/guide/from-consul.md): copies a live Consul, follows it, and at the switch makes sure
// that the copy is equal to a source which has come to rest.
//
// Called by commands.cc. Thread rule: one thread. Invariant: the source is only read, so it can be run again.
#pragma once

#include <string>
#include <vector>

#include "cli/common/consul/server_pool.h"

namespace quorate::cli::consul {

struct ImportArguments {
  ServerPoolArguments from, to;
  std::vector<std::string> directories;
  bool once = false, replace = false, json = false;
};

int RunImport(const ImportArguments& arguments);  // the exit status

}  // namespace quorate::cli::consul
