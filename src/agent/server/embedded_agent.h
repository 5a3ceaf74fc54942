// EmbeddedAgent runs an ordinary agent on its own thread of a Consul server. That agent serves the server's clients at
// `client_addr`, and runs its host's checks. It reaches the member through the LAN port, as any other agent does.
//
// The methods are for the main thread.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>

#include "agent/agent.h"
#include "base/result.h"

namespace quorate::cli::consul {

class EmbeddedAgent {
 public:
  ~EmbeddedAgent();  // Stops the agent, which first answers a pending request to leave.

  Status Start(AgentArguments arguments);  // Blocks until the agent listens.
  // Returns true if the agent has authorized a request to leave the cluster.
  bool leave_requested() const;
  bool exited() const;

 private:
  void Set(bool* flag);

  mutable std::mutex mutex_;  // Guards the flags.
  std::condition_variable changed_;
  bool ready_ = false, leave_requested_ = false, stopping_ = false, exited_ = false;
  std::thread thread_;
};

}  // namespace quorate::cli::consul
