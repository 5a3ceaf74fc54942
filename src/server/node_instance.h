// NodeInstance is one run of a node, from the opening of its data directory until it closes. It assembles the node's
// parts, reports their events to the Lifecycle, and performs the actions that the Lifecycle returns. It decides nothing
// about the node's state itself.
//
// Runs on the main thread.
#pragma once

#include <memory>
#include <vector>

#include "node/process/service_manager.h"
#include "server/node.h"
#include "server/services/standby_service.h"

namespace quorate::server {

// What outlives the restarts of a node inside its process.
struct NodeProcess {
  ServeConfig config;  // For the next start.
  const NodeOptions options;
  Lifecycle lifecycle{{config.name, config.data_dir, options.caller_readmits}};
  ServiceManager manager = {};  // It takes its socket from the environment only once.
  PromotionState promotion = {};
  NodeEvents events = {};
  std::vector<Member> seen_members = {};
};

class NodeInstance {
 public:
  static std::unique_ptr<NodeInstance> Make(NodeProcess& process);
  virtual ~NodeInstance() = default;

  virtual void Perform(NodeAction action) = 0;
  virtual void RunTurn() = 0;  // See Node::Advance.
  virtual void Close() = 0;    // REQUIRES NodeState::kClosed.
  virtual host::GroupHost* system_group() = 0;
};

}  // namespace quorate::server
