// Node runs one member in this process, from its data directory to its ports, and starts it again when its Lifecycle
// says so. A program that manages the member, such as the pod or the Consul server, calls Advance in a loop. Between
// the calls, it reads the member's state and makes its own decisions. Other programs call RunNode.
//
// The calling thread becomes the main thread. The log and the workers have threads of their own.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/result.h"
#include "lifecycle/join_messages.h"
#include "lifecycle/lifecycle.h"
#include "node/config/config.h"

namespace rocksdb {
class Env;
}
namespace quorate::env {
class Disk;
class Executor;
class Transport;
}  // namespace quorate::env
namespace quorate::wal {
struct LogOptions;
}
namespace quorate::coord {
struct MachineOptions;
}
namespace quorate::replica {
struct GroupOptions;
}
namespace quorate::host {
class GroupHost;
}

namespace quorate::server {

// Lets a test inject faults and shrink the sizes.
struct NodeOverrides {
  std::function<std::unique_ptr<env::Disk>(std::unique_ptr<env::Disk> real, env::Executor&)> wrap_disk;
  // Between the group and the peers' links; `real` outlives it.
  std::function<std::unique_ptr<env::Transport>(env::Transport& real, env::Executor&)> wrap_transport;
  rocksdb::Env* keyspace_env = nullptr;  // outlives the node
  std::function<void(wal::LogOptions*)> adjust_log;
  std::function<void(coord::MachineOptions*)> adjust_machine;
  std::function<void(replica::GroupOptions*)> adjust_group;
};

struct NodeOptions {
  bool log_is_set_up = false;    // The caller has called SetUpLog, and may have its own handler for SIGHUP.
  bool caller_readmits = false;  // See Lifecycle::Options.
  // Returns the address to dial in place of a member's stored peer address. May be empty.
  std::function<HostPort(const HostPort&)> redirect_peer = {};
  NodeOverrides overrides = {};
};

// The events of one call of Node::Advance.
struct NodeEvents {
  int signal = 0;                          // SIGTERM or SIGINT. The node stops only if the caller calls Stop.
  std::vector<JoinRequest> refused_joins;  // Nodes that the member table has no place for.
};

class Node {
 public:
  explicit Node(ServeConfig config, NodeOptions options = {});
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Runs the node for about 100 ms, or for a second while it waits to be replaced. A start or a join takes one call,
  // however long it lasts. Returns false when the node has ended.
  bool Advance();
  void Stop();  // Begins an orderly stop, which further calls of Advance complete.
  // Tells the node where members were seen, so that it finds those that have moved.
  void SetSeenMembers(std::vector<Member> members);

  const NodeEvents& events() const;
  // After the end, result() says why the node could not start or had to stop, and exit() whether it was dismissed.
  const Lifecycle& lifecycle() const;
  // Returns null unless the groups run. The result is valid until the next call of Advance.
  host::GroupHost* system_group();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

// Runs a node until SIGTERM or SIGINT, whose number it stores in `signal` if that is not null. A Status says why the
// node could not start or had to stop: a foreign or damaged directory, a port in use, or a failed disk.
Status RunNode(const ServeConfig& config, NodeOverrides overrides = {}, int* signal = nullptr);

}  // namespace quorate::server
