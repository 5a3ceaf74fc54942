// NodeHeartbeat registers the agent's node in the catalog and keeps it healthy. It runs on the agent's thread.
//
// The node's serfHealth check is a TTL check. If the heartbeats stop, the servers mark it critical, which makes the
// host's services unhealthy and ends its sessions. A heartbeat never waits for other requests. It times out on an
// unresponsive server early enough to try three more servers within the TTL.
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

  bool joined() const { return joined_; }  // Becomes false again if the servers no longer know the node.
  // Registers the node and starts the heartbeats. Blocks until the servers respond. Returns ALREADY_EXISTS if a cluster
  // member has the node's name.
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
