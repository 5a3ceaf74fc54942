// Admin: what an operator asks of the fleet. Each call reads the table as it is now, changes one row, and begins again
// if another has changed that meanwhile. `done` says that the table has it: the copies follow by themselves.
//
// Owned by Fleet; called by server/spaces and the simulator, who have judged who asks. Thread rule: the home thread.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "spaces/placement/replica_repairer.h"
#include "spaces/placement/status_collector.h"

namespace quorate::spaces {

// Names of spaces and zones are labels as DNS has them: a server name in TLS begins with one.
Status ValidateLabel(std::string_view kind, std::string_view name);
Result<NodeInfo> FindNodeByName(const Nodes& nodes, const std::string& name);

class SpaceAdmin {
 public:
  SpaceAdmin(SpaceContext& context, ReplicaRepairer& repairer, StatusCollector& collector)
      : context_(context), repairer_(repairer), collector_(collector) {}

  // Of `asked`, name, protocol and "what was asked for" count. No copies: as many as it names nodes, else three, or
  // all nodes where there are fewer.
  void Create(coord::Space requested, std::function<void(Result<GroupId>)> done);
  void Update(const std::string& name, std::function<Status(coord::Space&)> change, Done done);
  void Delete(const std::string& name, bool force, Done done);
  // Between nodes. RESOURCE_EXHAUSTED: not yet; as many move as the policy allows, or this space does.
  void MoveReplica(const std::string& name, const std::string& from, const std::string& to, Done done);
  void MoveLeader(const std::string& name, const std::string& to, Done done);  // done when the leader was asked
  void SetPolicy(std::function<Status(coord::PlacementPolicy&, const Nodes&)> change, Done done);
  void Drain(ReplicaId node, bool drain, Done done);
  // Ok if it has no copies, or cannot be reached. Otherwise it is being emptied from now on.
  Status DrainBeforeRemoval(ReplicaId node);

  // Runs `attempt` on the present table, and again if it ends with Reason::kFleetChanged.
  void RunWithLatestTable(std::function<void(Done)> attempt, Done done, int attempts = 10);
  // The row of a space that does not exist yet: checked, with its id and its first copies.
  Result<coord::Space> NewRow(coord::Space requested) const;
  Result<coord::Space> GetRow(const std::string& name) const;

 private:
  void UpdateRow(const std::string& name, std::function<Status(coord::Space&)> change, Done done);
  Status CheckCapacityWithout(ReplicaId node) const;

  SpaceContext& context_;
  ReplicaRepairer& repairer_;
  StatusCollector& collector_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
