// Memory: what an agent knows and the servers do not tell it: how its checks are run and with whose token, and what
// it has registered from files. It is in DIR/agent.json (docs/reference/disk-format.md), which only its owner may read.
//
// Owned by the agent. Thread rule: its thread, which Save blocks. Invariant: the file is replaced whole or not at all.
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

  Status Open(const std::string& directory, env::Executor& executor);  // once; no other agent can then
  Status Save();                                                       // durable; free if nothing has changed

  std::map<std::string, StoredCheck> checks;       // by Lower of their ids
  std::map<std::string, std::string> file_tokens;  // the token of each "service/ID" and "check/ID"

 private:
  Status Load();

  std::unique_ptr<env::Disk> disk_;
  std::string saved_json_;
};

}  // namespace quorate::cli::consul
