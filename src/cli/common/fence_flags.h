// --fence and --force-write, of the commands that write. Called by those and by connection.cc. Thread rule: one thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"

namespace CLI {
class App;
}

namespace quorate::cli {

struct FenceArguments {
  std::vector<std::string> tokens;  // TOKEN or NAME=TOKEN
  std::string force_reason;
  std::string author;
};

void AddFenceOptions(CLI::App& command, FenceArguments* arguments);
Status AddFenceMetadata(const FenceArguments& arguments, client::ClientOptions* options);

// "ann@host": for owners' texts and records, unless a flag says otherwise.
std::string UserAtHost();

}  // namespace quorate::cli
