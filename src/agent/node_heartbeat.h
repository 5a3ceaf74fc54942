// NodeHeartbeat registers the agent's node in the catalog and keeps it healthy. It runs on the agent's thread.
//
// If the heartbeats stop, the servers mark the node's serfHealth check critical, which makes the host's services
// unhealthy and ends its sessions. A heartbeat never waits for other requests. It times out on an unresponsive server
// early enough to try three more servers within the TTL.
//
// The agent identifies itself with its secret (frontend/consul/agent_identity.h).
//
// The node's id is the first of these that exists: the configured id, the id of an imported node, the stored id, the id
// in the catalog, and a random id. A reinstalled host therefore keeps its id.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "agent/server_link.h"
#include "coord/consul/records.h"
#include "env/scoped_timer.h"
#include "node/process/ignored_setting.h"

namespace quorate::cli::consul {

class NodeHeartbeat {
 public:
  struct Options {
    coord::consul::Node node;  // From DescribeLocalNode.
    ConnectionArguments servers;
    std::uint64_t ttl_ns = 0;
    std::function<void()> on_recovery;  // Called when a heartbeat succeeds after one has failed.
    std::vector<server::IgnoredSetting> ignored_settings = {};
    bool has_consuls_files = false;  // The agent knows what programs have registered while Consul ran.
  };

  NodeHeartbeat(env::Executor& executor, ServerLink& link, AgentState& state, Options options);

  bool joined() const { return joined_; }                // Becomes false again if the servers no longer know the node.
  bool name_is_taken() const { return name_is_taken_; }  // By another live agent.
  // Registers the node and starts the heartbeats. Blocks until the servers respond. Returns ALREADY_EXISTS if a cluster
  // member has the node's name, UNAVAILABLE while another live agent has it, and UNIMPLEMENTED if a server is Consul's.
  Status Join();
  // Repairs the metadata of the catalog's record, which may block. If the record is not that of this agent's node,
  // stops the heartbeats and returns false.
  bool Verify(const coord::consul::Node& in_catalog);
  void Stop();
  // The next Join or Verify sends the metadata to the servers.
  void set_meta(const coord::consul::Pairs& meta) {
    options_.node.meta = meta;
    registered_.meta = meta;
  }

 private:
  Result<std::string> Read(const std::string& path);
  Status RefuseConsulsServer();
  Status ChooseIdentity(coord::consul::Node* node);
  Status Register(const coord::consul::Node& node);
  void SendHeartbeat();
  void OnHeartbeatReply(const Result<net::HttpReply>& reply);

  ServerLink& link_;
  AgentState& state_;
  Options options_;
  const std::uint64_t interval_ns_;
  coord::consul::Node registered_;
  bool joined_ = false, last_heartbeat_ok_ = true, may_write_node_ = true, name_is_taken_ = false;
  ServerPool::Id in_flight_ = 0;
  env::ScopedTimer timer_;
};

}  // namespace quorate::cli::consul
