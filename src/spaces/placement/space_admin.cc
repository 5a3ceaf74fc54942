#include "spaces/placement/space_admin.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/space/errors.h"

namespace quorate::spaces {
namespace {

constexpr std::size_t kPortsMax = 8;
constexpr std::size_t kDefaultReplicas = 3;

Status ValidateSettings(const coord::Space& space) {
  if (space.replica_count == 0 || space.replica_count > coord::kReplicasMax) {
    return Status::InvalidArgument("quorate: a space has 1 to " + std::to_string(coord::kReplicasMax) + " copies");
  }
  if (space.ports.size() > kPortsMax) {
    return Status::InvalidArgument("quorate: a space has at most " + std::to_string(kPortsMax) + " ports");
  }
  for (const coord::SpacePort& port : space.ports) {
    if (std::ranges::count(space.ports, port.port, &coord::SpacePort::port) == 1) continue;
    return Status::InvalidArgument("quorate: port " + std::to_string(port.port) + " is named twice");
  }
  return Status::Ok();
}

Status ValidateNodeNames(const coord::Space& space, const Nodes& nodes) {
  for (const std::string& name : space.nodes) {
    RETURN_IF_ERROR(FindNodeByName(nodes, name).status());
    if (std::ranges::count(space.nodes, name) != 1)
      return Status::InvalidArgument("quorate: " + name + " is named twice");
  }
  return Status::Ok();
}

Status CheckServing(const coord::Space& space) {
  if (space.phase == coord::Space::Phase::kServing) return Status::Ok();
  if (space.phase != coord::Space::Phase::kRestoring) return coord::errors::SpaceDeleted();
  return Status::FailedPrecondition("quorate: space " + space.name + " is still being restored");
}

Status NoReplicaError(const std::string& node, const coord::Space& space) {
  return Status::FailedPrecondition("quorate: node " + node + " has no copy of space " + space.name);
}

}  // namespace

Result<NodeInfo> FindNodeByName(const Nodes& nodes, const std::string& name) {
  std::string names;
  for (const NodeInfo& node : nodes) {
    if (node.name.empty()) continue;
    if (node.name == name) return node;
    names.append(names.empty() ? "" : ", ").append(node.name);
  }
  return Status::NotFound("quorate: there is no node \"" + name.substr(0, coord::kLabelMax) + "\": the nodes are " +
                          names);
}

void SpaceAdmin::RunWithLatestTable(std::function<void(Done)> attempt, Done done, int attempts) {
  const auto retry =
      lifetime_.Guard([this, attempt, done, attempts] { RunWithLatestTable(attempt, done, attempts - 1); });
  auto run = [attempt = std::move(attempt), done = std::move(done), retry, attempts,
              alive = lifetime_.token()](const Status& barrier_status) {
    if (alive.expired()) return;
    if (!barrier_status.ok()) return done(barrier_status);
    attempt([done, retry, attempts](const Status& status) {
      const bool table_has_changed = status.reason() == Reason::kFleetChanged;
      if (table_has_changed && attempts > 1) {
        retry();
      } else {
        done(status);
      }
    });
  };
  context_.system_group.backend().ReadBarrier({}, std::move(run));
}

Result<coord::Space> SpaceAdmin::GetRow(const std::string& name) const {
  if (name == coord::kDefaultSpace) return coord::errors::DefaultSpaceIsFixed();
  const coord::Space* space = context_.table().FindByName(name);
  if (space == nullptr) return coord::errors::NoSuchSpace(name);
  return *space;
}

void SpaceAdmin::UpdateRow(const std::string& name, std::function<Status(coord::Space&)> change, Done done,
                           const OptionalOrigin& origin) {
  const auto attempt = [this, name, origin, change = std::move(change)](const Done& attempt_done) {
    Result<coord::Space> space = GetRow(name);
    const Status change_status = space.ok() ? change(*space) : space.status();
    change_status.ok() ? context_.Put(*std::move(space), attempt_done, origin) : attempt_done(change_status);
  };
  RunWithLatestTable(attempt, std::move(done));
}

Result<coord::Space> SpaceAdmin::NewRow(coord::Space requested) const {
  RETURN_IF_ERROR(coord::ValidateLabel("space", requested.name));
  if (requested.name == coord::kDefaultSpace)
    return Status(StatusCode::kAlreadyExists, "quorate: space default exists already");
  const Nodes nodes = repairer_.nodes();
  if (requested.replica_count == 0) {
    const auto is_usable = [](const NodeInfo& node) {
      return !node.name.empty() && !node.draining && !coord::NeverVotes(node.role);
    };
    const auto is_named_reader = [&requested](const NodeInfo& node) {
      return coord::NeverVotes(node.role) && std::ranges::count(requested.nodes, node.name) != 0;
    };
    const std::size_t usable = std::ranges::count_if(nodes, is_usable);
    const std::size_t named = requested.nodes.size() - std::ranges::count_if(nodes, is_named_reader);
    requested.replica_count = requested.nodes.empty() ? std::clamp<std::size_t>(usable, 1, kDefaultReplicas) : named;
  }
  RETURN_IF_ERROR(ValidateSettings(requested));
  RETURN_IF_ERROR(ValidateNodeNames(requested, nodes));
  constexpr std::uint64_t kLowestGroup = std::uint64_t{1} << 62;
  requested.group = GroupId(kLowestGroup + context_.random.Below(kLowestGroup));
  requested.version = 0;
  requested.created_ms = NsToMs(context_.node.clock.WallNs());
  RETURN_IF_ERROR(PlaceInitialReplicas(requested, nodes));
  return requested;
}

void SpaceAdmin::Create(coord::Space requested, std::function<void(Result<GroupId>)> done,
                        const OptionalOrigin& origin) {
  const auto group = std::make_shared<GroupId>();
  const auto attempt = [this, origin, requested = std::move(requested), group](const Done& attempt_done) {
    Result<coord::Space> space = NewRow(requested);
    if (!space.ok()) return attempt_done(space.status());
    *group = space->group;
    context_.Put(*std::move(space), attempt_done, origin);
  };
  RunWithLatestTable(
      attempt, [group, done = std::move(done)](const Status& status) { status.ok() ? done(*group) : done(status); });
}

void SpaceAdmin::Update(const std::string& name, std::function<Status(coord::Space&)> change, Done done,
                        const OptionalOrigin& origin) {
  const auto validated_change = [this, change = std::move(change)](coord::Space& space) {
    const auto placement = [&space] { return std::tuple(space.replica_count, space.nodes, space.distinct_zones); };
    const auto before = placement();
    const std::vector<std::string> old_nodes = space.nodes;  // These may include nodes that have been removed.
    RETURN_IF_ERROR(CheckServing(space));
    RETURN_IF_ERROR(change(space));
    const Nodes nodes = repairer_.nodes();
    RETURN_IF_ERROR(ValidateSettings(space));
    if (space.nodes != old_nodes) RETURN_IF_ERROR(ValidateNodeNames(space, nodes));
    return placement() == before ? Status() : CheckCapacity(space, nodes);
  };
  UpdateRow(name, validated_change, std::move(done), origin);
}

void SpaceAdmin::Delete(const std::string& name, bool force, Done done, const OptionalOrigin& origin) {
  using Phase = coord::Space::Phase;
  const auto attempt = [this, name, force, origin](const Done& attempt_done) {
    Result<coord::Space> space = GetRow(name);
    if (!space.ok()) return attempt_done(space.status());
    if (space->phase == Phase::kRestoring) return context_.Erase(*space, attempt_done, origin);  // No node serves it.
    const bool serving = space->phase == Phase::kServing;
    if (serving && !force && !IsMajorityReachable(space->voters, repairer_.nodes())) {
      return attempt_done(Status::FailedPrecondition("quorate: most copies of space " + name +
                                                     " cannot be reached: only --force deletes it now"));
    }
    if (serving) ++space->generation;
    space->phase = force || space->phase == Phase::kForceDeleting ? Phase::kForceDeleting : Phase::kDeleting;
    space->ports.clear();
    context_.Put(*std::move(space), attempt_done, origin);
  };
  RunWithLatestTable(attempt, std::move(done));
}

void SpaceAdmin::MoveReplica(const std::string& name, const std::string& from, const std::string& to, Done done,
                             const OptionalOrigin& origin) {
  const auto move = [this, from, to](coord::Space& space) {
    RETURN_IF_ERROR(CheckServing(space));
    const Nodes nodes = repairer_.nodes();
    const Result<NodeInfo> source = FindNodeByName(nodes, from), target = FindNodeByName(nodes, to);
    RETURN_IF_ERROR(source.status());
    RETURN_IF_ERROR(target.status());
    const ReplicaId replica = coord::ReplicaOnNode(source->id, space.desired);
    if (!replica) return NoReplicaError(from, space);
    if (!repairer_.CanMakeProgress(space, nodes)) {
      return Status::FailedPrecondition("quorate: space " + space.name +
                                        " cannot move without the nodes that are away (quorate space describe)");
    }
    if (space.moving() || repairer_.CountActiveMoves(nodes) >= context_.table().policy().moves_at_once) {
      return coord::errors::TooManyMoves();
    }
    RETURN_IF_ERROR(CheckEligible(space, *target, replica, nodes));
    spaces::MoveReplica(space, replica, target->id);
    return Status::Ok();
  };
  UpdateRow(name, move, std::move(done), origin);
}

void SpaceAdmin::MoveLeader(const std::string& name, const std::string& to, Done done) {
  const auto attempt = [this, name, to](const Done& attempt_done) {
    const Result<coord::Space> space = GetRow(name);
    if (!space.ok()) return attempt_done(space.status());
    const Result<NodeInfo> node = FindNodeByName(repairer_.nodes(), to);
    if (!node.ok()) return attempt_done(node.status());
    if (!coord::ReplicaOnNode(node->id, space->desired)) return attempt_done(NoReplicaError(to, *space));
    if (!node->reachable) return attempt_done(Status::FailedPrecondition("quorate: node " + to + " cannot be reached"));
    collector_.RequestLeadershipTransfer(*space, node->id);
    attempt_done({});
  };
  RunWithLatestTable(attempt, std::move(done));
}

void SpaceAdmin::SetPolicy(std::function<Status(coord::PlacementPolicy&, const Nodes&)> change, Done done,
                           const OptionalOrigin& origin) {
  const auto attempt = [this, origin, change = std::move(change)](const Done& attempt_done) {
    coord::PlacementPolicy policy = context_.table().policy();
    const Nodes nodes = repairer_.nodes();
    std::erase_if(policy.draining, [&](NodeId node) { return FindNode(nodes, node) == nullptr; });
    const Status change_status = change(policy, nodes);
    change_status.ok() ? context_.Put(std::move(policy), attempt_done, origin) : attempt_done(change_status);
  };
  RunWithLatestTable(attempt, std::move(done));
}

Status SpaceAdmin::CheckCapacityWithout(NodeId node) const {
  Nodes remaining_nodes = repairer_.nodes();
  std::erase_if(remaining_nodes, [node](const NodeInfo& candidate) { return candidate.id == node; });
  for (const auto& [group, space] : context_.table().all()) {
    if (space.phase != coord::Space::Phase::kServing || !coord::ReplicaOnNode(node, space.desired)) continue;
    if (CheckCapacity(space, remaining_nodes).ok()) continue;
    return Status::FailedPrecondition("quorate: no other node can take its copy of space " + space.name +
                                      ": add a node, or ask for other copies (quorate space update)");
  }
  return Status::Ok();
}

Status SpaceAdmin::SetDraining(NodeId node, bool drain, coord::PlacementPolicy& policy) const {
  std::erase(policy.draining, node);
  if (!drain) return Status::Ok();
  policy.draining.push_back(node);
  return CheckCapacityWithout(node);
}

void SpaceAdmin::Drain(NodeId node, bool drain, Done done) {
  const auto change = [this, node, drain](coord::PlacementPolicy& policy, const Nodes&) {
    return SetDraining(node, drain, policy);
  };
  SetPolicy(change, std::move(done));
}

Status SpaceAdmin::DrainBeforeRemoval(NodeId node) {
  const auto replica_count = std::ranges::count_if(context_.table().all(), [node](const auto& entry) {
    return coord::ReplicaOnNode(node, entry.second.desired) || coord::ReplicaOnNode(node, entry.second.leaving);
  });
  if (replica_count == 0 || !context_.IsReachable(node)) return Status::Ok();
  RETURN_IF_ERROR(CheckCapacityWithout(node));
  if (std::ranges::count(context_.table().policy().draining, node) == 0) Drain(node, true, [](const Status&) {});
  return Status::FailedPrecondition(
      "quorate: the member is being emptied first (copies of spaces left: " + std::to_string(replica_count) +
      "): ask again when `quorate space nodes` shows none");
}

}  // namespace quorate::spaces
