// Presence: an agent's node in the catalogue, and its heartbeat.
//
// The node's check serfHealth is a TTL check. When the heartbeats stop the servers find it critical, which takes the
// host's services out of all answers and ends its sessions. Owned by the agent, in its thread. Invariant: a heartbeat
// waits for nothing else, and leaves a silent server in time to try three more within the TTL.
#pragma once

#include <cstdint>
#include <string>

#include "cli/common/consul/server_pool.h"
#include "coord/consul/records.h"
#include "env/scoped_timer.h"

namespace quorate::cli::consul {

class NodeHeartbeat {
 public:
  NodeHeartbeat(env::Executor& executor, ServerPool& servers, coord::consul::Node node, std::uint64_t ttl_ns);

  bool joined() const { return joined_; }  // false again when the servers have lost the node
  // Awaits the servers. ALREADY_EXISTS: the name is a member's.
  Status Join();

 private:
  ServerRequest MakeHeartbeat() const;
  void ScheduleHeartbeat();
  void OnHeartbeatReply(const Status& status);

  ServerPool& servers_;
  const coord::consul::Node node_;
  const std::uint64_t ttl_ns_, interval_ns_;
  bool joined_ = false, last_heartbeat_ok_ = true;
  env::ScopedTimer timer_;
};

}  // namespace quorate::cli::consul
