// SpaceAdmin implements the operator's commands for spaces. Each command reads the latest space table, changes one row,
// and retries if the row was changed concurrently. `done` runs when the table has the change; the replicas follow
// asynchronously.
//
// The caller must have authorized the request. Runs on the main thread.
#pragma once

#include <functional>
#include <string>

#include "base/lifetime_guard.h"
#include "spaces/placement/replica_repairer.h"
#include "spaces/placement/status_collector.h"

namespace quorate::spaces {

Result<NodeInfo> FindNodeByName(const Nodes& nodes, const std::string& name);

class SpaceAdmin {
 public:
  SpaceAdmin(SpaceContext& context, ReplicaRepairer& repairer, StatusCollector& collector)
      : context_(context), repairer_(repairer), collector_(collector) {}

  // Creates a space with the name, protocol and settings in `requested`. If replica_count is 0, it defaults to the
  // number of nodes that `requested` names. If it names none, the default is 3, or all usable nodes if there are fewer.
  void Create(coord::Space requested, std::function<void(Result<GroupId>)> done, const OptionalOrigin& origin = {});
  void Update(const std::string& name, std::function<Status(coord::Space&)> change, Done done,
              const OptionalOrigin& origin = {});
  void Delete(const std::string& name, bool force, Done done, const OptionalOrigin& origin = {});
  // Moves a replica from one node to another. Fails with RESOURCE_EXHAUSTED if this space is already moving or the
  // policy's limit of concurrent moves is reached; the caller may retry later.
  void MoveReplica(const std::string& name, const std::string& from, const std::string& to, Done done,
                   const OptionalOrigin& origin = {});
  // Requests a leadership transfer. `done` runs when the request has been sent, not when the transfer is complete.
  void MoveLeader(const std::string& name, const std::string& to, Done done);
  void SetPolicy(std::function<Status(coord::PlacementPolicy&, const Nodes&)> change, Done done,
                 const OptionalOrigin& origin = {});
  // Starts or ends a drain in `policy`, for use in SetPolicy. Fails if the other nodes cannot take the node's replicas.
  Status SetDraining(NodeId node, bool drain, coord::PlacementPolicy& policy) const;
  void Drain(NodeId node, bool drain, Done done);
  // Returns ok if the node has no voting replicas or is unreachable. Otherwise it returns an error, and starts to drain
  // the node if the other nodes can take its replicas.
  Status DrainBeforeRemoval(NodeId node);

  // Runs `attempt` after a read barrier on the system group, and retries if it fails with Reason::kFleetChanged.
  void RunWithLatestTable(std::function<void(Done)> attempt, Done done, int attempts = 10);
  // Validates `requested` and returns the row for a new space, with its group id and its initial replicas.
  Result<coord::Space> NewRow(coord::Space requested) const;
  Result<coord::Space> GetRow(const std::string& name) const;

 private:
  void UpdateRow(const std::string& name, std::function<Status(coord::Space&)> change, Done done,
                 const OptionalOrigin& origin = {});
  Status CheckCapacityWithout(NodeId node) const;

  SpaceContext& context_;
  ReplicaRepairer& repairer_;
  StatusCollector& collector_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
