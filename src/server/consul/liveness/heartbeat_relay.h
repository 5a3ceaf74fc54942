// HeartbeatRelay carries batches of heartbeats between the AgentMonitors of different nodes, for all groups. It runs on
// the main thread.
#pragma once

#include <functional>
#include <string>

#include "server/consul/liveness/agent_monitor.h"
#include "server/services/node_relay.h"

namespace quorate::server::consul {

class HeartbeatRelay {
 public:
  // `find_monitor` returns null if this node does not serve the group.
  HeartbeatRelay(spaces::SpaceContext& context, std::function<AgentMonitor*(GroupId)> find_monitor);

  AgentMonitor::Sender SenderFor(GroupId group);  // The relay must outlive the result.
  void Tick() { relay_.Tick(); }                  // Fails the batches that got no reply.

 private:
  void OnBatch(NodeRelay::MessageType type, const std::string& request, const NodeRelay::ReplyFn& reply);

  const std::function<AgentMonitor*(GroupId)> find_monitor_;
  NodeRelay relay_;
};

}  // namespace quorate::server::consul
