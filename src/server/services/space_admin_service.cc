#include "server/services/space_admin_service.h"

#include <algorithm>
#include <utility>

#include "coord/errors.h"
#include "coord/space/errors.h"
#include "frontend/etcd/common/node_method.h"
#include "host/peers/reachability.h"
#include "node/config/reserved_ports.h"
#include "node/membership/old_site.h"
#include "server/services/space_messages.h"
#include "server/services/space_overrides.h"
#include "spaces/placement/balance.h"

namespace quorate::server {
namespace {

Status ChangePolicy(const v1::FleetPolicyRequest& request, coord::PlacementPolicy& policy, const spaces::Nodes& nodes) {
  constexpr std::uint32_t kMovesMax = 1'000;
  constexpr std::size_t kNameMax = 255;
  if (request.has_replace_after_ms()) policy.replace_after_ms = request.replace_after_ms();
  if (request.has_moves_at_once()) policy.moves_at_once = request.moves_at_once();
  if (policy.moves_at_once == 0 || policy.moves_at_once > kMovesMax) {
    return Status::InvalidArgument("quorate: 1 to " + std::to_string(kMovesMax) + " spaces may move at once");
  }
  if (!request.forget_old_address().empty()) {
    ASSIGN_OR_RETURN(const HostPort address, ParseAddress(request.forget_old_address()));
    if (!ForgetOldAddress(address, &policy))
      return Status::NotFound("quorate: " + address.ToString() +
                              " is not an address of the old site: quorate doctor lists them");
  }
  if (request.node().empty() && !request.has_zone() && !request.has_drain() && !request.has_role()) return Status::Ok();
  const Result<spaces::NodeInfo> node = spaces::FindNodeByName(nodes, request.node());
  const bool is_future_node = request.before_join() && !request.node().empty() && request.node().size() <= kNameMax;
  const bool forgets_role = request.has_role() && request.role().empty();
  if (forgets_role) std::erase_if(policy.roles, [&](const auto& entry) { return entry.node == request.node(); });
  if (!node.ok() && !is_future_node) return forgets_role ? Status() : node.status();
  if (!request.zone().empty()) RETURN_IF_ERROR(coord::ValidateLabel("zone", request.zone()));
  if (request.has_zone()) policy.SetZone(request.node(), request.zone());
  if (request.role().empty()) return Status::Ok();
  ASSIGN_OR_RETURN(const coord::NodeRole role, coord::ParseNodeRole(request.role()));
  if (coord::NeverVotes(role) && node.ok() && !node->is_learner) {
    return Status::FailedPrecondition("quorate: " + node->name + " is a voter, and cannot become a " + request.role() +
                                      ". Remove it, and add it again with: quorate member add --role " +
                                      request.role());
  }
  if (coord::NeverVotes(role) && node.ok() && node->replica_count != 0) {
    return Status::FailedPrecondition(
        "quorate: " + node->name +
        " votes in some spaces. Empty it with --drain, and then set the role together with --drain=false");
  }
  policy.SetRole(request.node(), role);
  return Status::Ok();
}

// A misspelt zone would otherwise have no effect, and nothing would say so.
Status CheckLeaderZonesExist(const v1::SpaceRequest& request, const coord::PlacementPolicy& policy) {
  std::vector<std::string> zones;
  RETURN_IF_ERROR(ParseLeaderZones(request.leader_zones(), &zones));
  for (const std::string& zone : zones) {
    const auto can_lead_there = [&](const coord::NodeZone& entry) {
      return entry.zone == zone && policy.RoleOf(entry.node, /*is_learner=*/true) == coord::NodeRole::kRegular;
    };
    if (std::ranges::none_of(policy.zones, can_lead_there))
      return Status::InvalidArgument("quorate: no node that can lead is in zone " + zone + ": see quorate space nodes");
  }
  return Status::Ok();
}

// The space's leader applies the same guard, but its refusal does not come back to this node. SpaceAdmin reports all
// other errors.
bool IsUnfitToLead(const v1::SpaceMove& move, spaces::SpaceManager& manager) {
  const coord::Space* space = manager.context().table().FindByName(move.name());
  const Result<spaces::NodeInfo> node = spaces::FindNodeByName(manager.repairer().nodes(), move.to());
  if (space == nullptr || !node.ok() || !node->reachable) return false;

  const ReplicaId voter = coord::ReplicaOnNode(node->id, space->voters);
  return voter && !host::Reachability::Current(manager.context().peers()).ReachesMajority(voter, space->voters);
}

// A node of version 0.9.0 would serve a closed space to anyone.
bool MayCloseSpaces(const spaces::SpaceContext& context) {
  return context.system_group.machine().feature_level() >= coord::kAccessLevel;
}

Status CheckMayClose(const v1::SpaceRequest& request, const spaces::SpaceContext& context) {
  if (!request.closed() || MayCloseSpaces(context)) return Status::Ok();
  return Status::FailedPrecondition("quorate: a closed space needs feature level 13: run quorate upgrade finish");
}

// A deleted space keeps its credentials, because it may be restored. They must not open another tenant's space.
Status CheckHasNoCredentials(const std::string& space, const coord::PlacementPolicy& policy) {
  const auto is_for_space = [&space](const coord::ListedKey& key) { return key.name.ends_with("@" + space); };
  if (std::ranges::none_of(policy.listed_keys, is_for_space)) return Status::Ok();
  return Status::FailedPrecondition(
      "quorate: a former space of this name has valid credentials: run quorate credentials revoke @" + space);
}

bool ChangesOnlyLeaderZones(v1::SpaceRequest request) {
  if (!request.has_leader_zones()) return false;
  request.clear_name();
  request.clear_leader_zones();
  return request.ByteSizeLong() == 0;
}

}  // namespace

SpaceAdminService::SpaceAdminService(NodeCallDispatcher& calls, const ServeConfig& config,
                                     spaces::SpaceManager& manager)
    : config_(config), manager_(manager) {
  RegisterHandler(calls, NodeMethod::kCreateSpace, &SpaceAdminService::Create);
  RegisterHandler(calls, NodeMethod::kUpdateSpace, &SpaceAdminService::Update);
  RegisterHandler(calls, NodeMethod::kDeleteSpace, &SpaceAdminService::Delete);
  RegisterHandler(calls, NodeMethod::kMoveSpace, &SpaceAdminService::Move);
  RegisterHandler(calls, NodeMethod::kSetPolicy, &SpaceAdminService::SetPolicy);
  RegisterHandler(calls, NodeMethod::kDescribeSpace, &SpaceAdminService::Describe);
  RegisterHandler(calls, NodeMethod::kListSpaces, &SpaceAdminService::List);
  RegisterHandler(calls, NodeMethod::kBalanceSpaces, &SpaceAdminService::Balance);
}

template <class Request, class... Rest>
void SpaceAdminService::RegisterHandler(NodeCallDispatcher& calls, NodeMethod method,
                                        void (SpaceAdminService::*handler)(const Request&, Rest...)) {
  calls.Register<Request>(method, std::bind_front(handler, this));
}

Result<coord::Space> SpaceAdminService::NewSpace(const v1::SpaceRequest& request) const {
  const Result<consensus::Protocol> protocol =
      request.protocol().empty() ? config_.protocol : consensus::ParseProtocol(request.protocol());
  if (!protocol.ok()) return protocol.status();
  coord::Space space;
  space.name = request.name();
  space.protocol = *protocol;
  space.quota_bytes = config_.quota_bytes;
  const spaces::SpaceContext& context = manager_.context();
  space.needs_credentials = context.system_group.machine().auth().enabled() && MayCloseSpaces(context);
  RETURN_IF_ERROR(CheckMayClose(request, context));
  RETURN_IF_ERROR(CheckSpaceCa(config_, request));
  RETURN_IF_ERROR(ApplySpaceSettings(request, space));
  return space;
}

Status SpaceAdminService::CheckPorts(const coord::Space& space) const {
  return CheckPortsNotReserved(config_, space.ports);
}

spaces::Done SpaceAdminService::ReplyWithSpaceInfo(std::string name, ReplyFn reply) {
  return [this, name = std::move(name), reply = std::move(reply)](const Status& status) {
    if (!status.ok()) return reply(status);
    const coord::Space* space = table().FindByName(name);
    if (space == nullptr) return reply(std::string());
    manager_.status_collector().Collect(space->group, [this, reply, row = *space](const spaces::Reports& reports) {
      v1::SpaceResponse response;
      *response.mutable_space() = MakeSpaceInfo(row, manager_.repairer().nodes(), reports);
      reply(response.SerializeAsString());
    });
  };
}

void SpaceAdminService::Create(const v1::SpaceRequest& request, const ReplyFn& reply, const coord::Origin& origin) {
  Result<coord::Space> space = NewSpace(request);
  if (!space.ok()) return reply(space.status());
  if (const Status known = CheckLeaderZonesExist(request, table().policy()); !known.ok()) return reply(known);
  if (const Status ports_free = CheckPorts(*space); !ports_free.ok()) return reply(ports_free);
  if (const Status unused = CheckHasNoCredentials(request.name(), table().policy());
      !unused.ok() && table().FindByName(request.name()) == nullptr) {
    reply(unused);
    return;
  }
  manager_.admin().Create(
      *std::move(space),
      [reply_with_info = ReplyWithSpaceInfo(request.name(), reply)](const Result<GroupId>& created) {
        reply_with_info(created.status());
      },
      origin);
}

void SpaceAdminService::Update(const v1::SpaceRequest& request, const ReplyFn& reply, const coord::Origin& origin) {
  if (request.name() == coord::kDefaultSpace && ChangesOnlyLeaderZones(request))
    return UpdateDefault(request, reply, origin);
  coord::Space requested;  // Holds only the ports in this request, not the space's current ones.
  // A retention without a mode is valid or not depending on the space's current mode.
  if (const coord::Space* current = table().FindByName(request.name())) requested.overrides = current->overrides;
  if (const Status separate = CheckSpaceCa(config_, request); !separate.ok()) return reply(separate);
  if (const Status applied = ApplySpaceSettings(request, requested); !applied.ok()) return reply(applied);
  if (const Status ports_free = CheckPorts(requested); !ports_free.ok()) return reply(ports_free);
  const auto change = [this, request](coord::Space& space) {
    RETURN_IF_ERROR(CheckMayClose(request, manager_.context()));
    RETURN_IF_ERROR(CheckLeaderZonesExist(request, table().policy()));
    if (!request.protocol().empty() && request.protocol() != consensus::ProtocolName(space.protocol)) {
      return Status::InvalidArgument("quorate: a space keeps its protocol: restore a snapshot of it into a new one");
    }
    return ApplySpaceSettings(request, space);
  };
  manager_.admin().Update(request.name(), change, ReplyWithSpaceInfo(request.name(), reply), origin);
}

void SpaceAdminService::UpdateDefault(const v1::SpaceRequest& request, const ReplyFn& reply,
                                      const coord::Origin& origin) {
  const auto change = [request](coord::PlacementPolicy& policy, const spaces::Nodes&) {
    RETURN_IF_ERROR(CheckLeaderZonesExist(request, policy));
    return ParseLeaderZones(request.leader_zones(), &policy.leader_zones);
  };
  manager_.admin().SetPolicy(
      change,
      [this, reply](const Status& status) {
        status.ok() ? DescribeDefault(/*serializable=*/true, reply) : reply(status);
      },
      origin);
}

void SpaceAdminService::Delete(const v1::DeleteSpaceRequest& request, const ReplyFn& reply,
                               const coord::Origin& origin) {
  if (request.confirm() != request.name()) {
    return reply(Status::InvalidArgument("quorate: nothing was deleted: it is confirmed by the space's name"));
  }
  manager_.admin().Delete(request.name(), request.force(), ReplyWithSpaceInfo(request.name(), reply), origin);
}

void SpaceAdminService::Move(const v1::SpaceMove& request, const ReplyFn& reply, const coord::Origin& origin) {
  if (request.leader() && IsUnfitToLead(request, manager_)) return reply(coord::errors::BadTransferee());
  if (request.leader())
    return manager_.admin().MoveLeader(request.name(), request.to(), ReplyWithSpaceInfo(request.name(), reply));
  manager_.admin().MoveReplica(request.name(), request.from(), request.to(), ReplyWithSpaceInfo(request.name(), reply),
                               origin);
}

void SpaceAdminService::SetPolicy(const v1::FleetPolicyRequest& request, const ReplyFn& reply,
                                  const coord::Origin& origin) {
  // Skip the read barrier. If it failed, the client would wrongly conclude that nothing has changed.
  const spaces::Done list = [this, reply](const Status& status) {
    v1::ListSpacesRequest local;
    local.set_serializable(true);
    status.ok() ? List(local, reply) : reply(status);
  };
  // All changes go into one write, so that a refused drain leaves the other settings unchanged too.
  const auto change = [this, request](coord::PlacementPolicy& policy, const spaces::Nodes& nodes) -> Status {
    RETURN_IF_ERROR(ChangePolicy(request, policy, nodes));
    if (!request.has_drain()) return Status::Ok();
    const Result<spaces::NodeInfo> node = spaces::FindNodeByName(nodes, request.node());
    return node.ok() ? manager_.admin().SetDraining(node->id, request.drain(), policy) : node.status();
  };
  manager_.admin().SetPolicy(change, list, origin);
}

void SpaceAdminService::Describe(const v1::SpaceRequest& request, const ReplyFn& reply) {
  if (request.name() == coord::kDefaultSpace) return DescribeDefault(/*serializable=*/false, reply);
  const auto find = [this, name = request.name()](const spaces::Done& found) {
    found(manager_.admin().GetRow(name).status());
  };
  manager_.admin().RunWithLatestTable(find, ReplyWithSpaceInfo(request.name(), reply));
}

void SpaceAdminService::DescribeDefault(bool serializable, const ReplyFn& reply) {
  ReplyFromReports(coord::kSystemGroup, serializable, reply, [this](const spaces::Reports& reports) {
    coord::Space settings = *NewSpace({});
    settings.needs_credentials = false;
    settings.leader_zones = table().policy().leader_zones;
    v1::SpaceResponse response;
    *response.mutable_space() = MakeDefaultSpaceInfo(settings, manager_.repairer().nodes(), reports);
    return response.SerializeAsString();
  });
}

void SpaceAdminService::ReplyFromReports(GroupId group_filter, bool serializable, const ReplyFn& reply,
                                         std::function<std::string(const spaces::Reports&)> encode) {
  const spaces::Done collect = [this, group_filter, reply, encode = std::move(encode)](const Status& barrier_status) {
    if (!barrier_status.ok()) return reply(barrier_status);
    manager_.status_collector().Collect(group_filter,
                                        [reply, encode](const spaces::Reports& reports) { reply(encode(reports)); });
  };
  serializable ? collect({}) : manager_.context().system_group.backend().ReadBarrier({}, collect);
}

void SpaceAdminService::List(const v1::ListSpacesRequest& request, const ReplyFn& reply) {
  ReplyFromReports({}, request.serializable(), reply, [this](const spaces::Reports& reports) {
    return MakeSpaceList(table(), manager_.repairer().nodes(), reports).SerializeAsString();
  });
}

void SpaceAdminService::Balance(const v1::ListSpacesRequest& request, const ReplyFn& reply) {
  ReplyFromReports({}, request.serializable(), reply, [this](const spaces::Reports& reports) {
    const spaces::Nodes nodes = manager_.repairer().nodes();
    v1::BalanceResponse response;
    for (const spaces::PlannedMove& planned : spaces::PlanBalance(table().all(), nodes, reports)) {
      v1::SpaceMove& move = *response.add_moves();
      move.set_name(table().Find(planned.group)->name);
      move.set_from(NameOfNode(nodes, planned.from));
      move.set_to(NameOfNode(nodes, planned.to));
      move.set_leader(planned.leader_only);
    }
    return response.SerializeAsString();
  });
}

}  // namespace quorate::server
