// LeaderRelay carries the requests of Consul's port that only a leader can serve, and that are no log entries: batches
// of heartbeats for any group, and leadership transfers of the system group. It runs on the main thread.
#pragma once

#include <functional>
#include <string>

#include "server/consul/liveness/agent_monitor.h"
#include "server/services/node_relay.h"

namespace quorate::server::consul {

class LeaderRelay {
 public:
  using Done = std::function<void(const Status&)>;
  using MoveLeader = std::function<void(ReplicaId to, Done)>;

  // `find_monitor` returns null if this node does not serve the group. `move_leader` fails unless this node leads.
  LeaderRelay(spaces::SpaceContext& context, std::function<AgentMonitor*(GroupId)> find_monitor,
              MoveLeader move_leader);

  AgentMonitor::Sender SenderFor(GroupId group);  // The relay must outlive the result.
  void RequestTransfer(ReplicaId leader, ReplicaId to, Done done);
  void Tick() { relay_.Tick(); }  // Fails the requests that got no reply.

 private:
  void OnRequest(NodeRelay::MessageType type, const std::string& request, const NodeRelay::ReplyFn& reply);
  void OnBatch(const std::string& request, const NodeRelay::ReplyFn& reply);

  const std::function<AgentMonitor*(GroupId)> find_monitor_;
  const MoveLeader move_leader_;
  NodeRelay relay_;
};

}  // namespace quorate::server::consul
