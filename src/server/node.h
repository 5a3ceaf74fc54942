// Node: one member, wired. With server/ports/client_endpoints.h it names the concrete parts; see
// docs/dev/architecture.md for the picture.
//
// Called by cli/. Thread rule: RunNode owns the calling thread, which becomes the home reactor; the log and the edges
// have threads of their own.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "base/result.h"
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

struct JoinRequest;

// Parts and amounts of a node that a program may choose; the server leaves all of them empty.
struct NodeParts {
  std::function<std::unique_ptr<env::Disk>(std::unique_ptr<env::Disk> real, env::Executor&)> wrap_disk;
  // Between the group and the peers' links; `real` outlives it.
  std::function<std::unique_ptr<env::Transport>(env::Transport& real, env::Executor&)> wrap_transport;
  rocksdb::Env* keyspace_env = nullptr;  // outlives the node
  std::function<void(wal::LogOptions*)> adjust_log;
  std::function<void(coord::MachineOptions*)> adjust_machine;
  std::function<void(replica::GroupOptions*)> adjust_group;
  std::function<void(int)> on_signal;  // the number of the one that ends it
  bool log_is_set_up = false;          // The caller has called SetUpLog, and may have its own handler for SIGHUP.
  // Called first for SIGTERM and SIGINT, on the main thread. If it returns true, the node keeps serving.
  std::function<bool(int)> intercept_signal;
  // Called on the main thread for a node that asked to join, and that the member table has no place for.
  std::function<void(host::GroupHost&, const std::set<ReplicaId>& linked, const JoinRequest&)> on_join_refused;
  // Polled on the main thread. Returns where members were seen, which finds those that have moved.
  std::function<std::vector<Member>()> seen_members;
  // Called on the main thread. Returns the address to dial in place of a member's stored peer address.
  std::function<HostPort(const HostPort&)> redirect_peer;
  // About every 100 ms while it serves, on the home thread.
  std::function<void(host::GroupHost&, const std::set<ReplicaId>& linked)> on_chores;
  // Called about every second instead, while the node waits to be replaced. If it returns false, RunNode returns OK.
  std::function<bool()> while_awaiting_replacement;
  // It has ended because it was removed or set back. Who listens sees to its return: RunNode does not.
  std::function<void()> on_dismissed;
};

// Opens the data directory, joins the cluster, serves until SIGTERM or SIGINT, and closes the log cleanly. A Status
// says why it could not start or had to stop: foreign or damaged directory, port in use (with the flag), failed disk.
Status RunNode(const ServeConfig& config, NodeParts parts = {});

}  // namespace quorate::server
