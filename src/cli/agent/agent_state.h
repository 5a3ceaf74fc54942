// AgentState stores the data that the agent cannot get from the servers: the definitions and tokens of its checks, and
// the services and checks that it registered from files. The state is kept in DIR/agent.json
// (docs/reference/disk-format.md), which only its owner may read. Not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/result.h"
#include "coord/consul/records.h"
#include "env/disk.h"
#include "env/executor.h"

namespace quorate::cli::consul {

class AgentState {
 public:
  struct StoredCheck {
    coord::consul::Check check;
    std::string token;
  };

  // Loads the state, and locks the directory against other agents. Call it once.
  Status Open(const std::string& directory, env::Executor& executor);
  // Replaces the file atomically, and blocks until it is durable. Does no I/O if nothing has changed.
  Status Save();

  std::map<std::string, StoredCheck> checks;       // Indexed by the lower-case check id.
  std::map<std::string, std::string> file_tokens;  // The token of each "service/ID" and "check/ID" from a file.

 private:
  Status Load();

  std::unique_ptr<env::Disk> disk_;
  std::string saved_json_;
};

}  // namespace quorate::cli::consul
