// NodeHeartbeat registers the agent's node in the catalog and keeps it healthy. It runs on the agent's thread.
//
// The node's serfHealth check is a TTL check. If the heartbeats stop, the servers mark it critical, which makes the
// host's services unhealthy and ends its sessions. A heartbeat never waits for other requests. It times out on an
// unresponsive server early enough to try three more servers within the TTL.
//
// The node's id is the first of these that exists: the configured id, the id of an imported node, the stored id, the id
// in the catalog, and a random id. A reinstalled host therefore keeps its id.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "agent/server_link.h"
#include "coord/consul/records.h"
#include "env/scoped_timer.h"

namespace quorate::cli::consul {

class NodeHeartbeat {
 public:
  struct Options {
    coord::consul::Node node;  // From DescribeLocalNode.
    ConnectionArguments servers;
    std::uint64_t ttl_ns = 0;
    std::function<void()> on_recovery;  // Called when a heartbeat succeeds after one has failed.
  };

  NodeHeartbeat(env::Executor& executor, ServerLink& link, AgentState& state, Options options);

  bool joined() const { return joined_; }  // Becomes false again if the servers no longer know the node.
  // Registers the node and starts the heartbeats. Blocks until the servers respond. Returns ALREADY_EXISTS if a cluster
  // member has the node's name, and UNAVAILABLE while a live agent at another address has it.
  Status Join();
  // If the catalog's record differs from the registered node, stops the heartbeats and returns false.
  bool Verify(const coord::consul::Node& in_catalog);
  void Stop();

 private:
  Result<std::string> Read(const std::string& path);
  Status ChooseIdentity(coord::consul::Node* node, bool* replaces_id);
  ServerRequest MakeHeartbeat() const;
  void ScheduleHeartbeat();
  void OnHeartbeatReply(const Status& status);

  ServerLink& link_;
  AgentState& state_;
  const Options options_;
  const std::uint64_t interval_ns_;
  coord::consul::Node registered_;
  bool joined_ = false, last_heartbeat_ok_ = true;
  ServerPool::Id in_flight_ = 0;
  env::ScopedTimer timer_;
};

}  // namespace quorate::cli::consul
