#include "server/services/service.h"

#include <utility>

#include "coord/space/texts.h"
#include "node/config/own_ports.h"
#include "server/services/messages.h"
#include "spaces/placement/balance.h"

namespace quorate::server::spaces {
namespace {

Status ChangePolicy(const v1::FleetPolicyRequest& asked, coord::PlacementPolicy& policy, const fleet::Nodes& nodes) {
  constexpr std::uint32_t kMovesMax = 1'000;
  if (asked.has_replace_after_ms()) policy.replace_after_ms = asked.replace_after_ms();
  if (asked.has_moves_at_once()) policy.moves_at_once = asked.moves_at_once();
  if (policy.moves_at_once == 0 || policy.moves_at_once > kMovesMax) {
    return Status::InvalidArgument("quorate: 1 to " + std::to_string(kMovesMax) + " spaces may move at once");
  }
  if (asked.node().empty() && !asked.has_zone() && !asked.has_drain()) return Status::Ok();
  RETURN_IF_ERROR(fleet::NodeNamed(nodes, asked.node()).status());
  if (!asked.has_zone()) return Status::Ok();
  std::erase_if(policy.zones, [&](const coord::NodeZone& one) { return one.node == asked.node(); });
  if (asked.zone().empty()) return Status::Ok();
  policy.zones.push_back({asked.node(), asked.zone()});
  return fleet::CheckLabel("zone", asked.zone());
}

}  // namespace

Service::Service(const ServeConfig& config, fleet::SpaceManager& manager) : config_(config), manager_(manager) {
  Serve("Spaces/Create", &Service::Create);
  Serve("Spaces/Update", &Service::Update);
  Serve("Spaces/Delete", &Service::Delete);
  Serve("Spaces/Move", &Service::Move);
  Serve("Spaces/SetPolicy", &Service::SetPolicy);
  Serve("Spaces/Describe", &Service::Describe);
  Serve("Spaces/List", &Service::List);
  Serve("Spaces/Balance", &Service::Balance);
}

template <class Request>
void Service::Serve(const char* method, void (Service::*answer)(const Request&, const Answer&)) {
  manager_.context().first_group.backend().ServeCalls(
      method, [this, answer](const coord::RequestContext&, const std::string& encoded, const Answer& done) {
        Request request;
        if (!request.ParseFromString(encoded))
          return done(Status::InvalidArgument("quorate: the request is malformed"));
        (this->*answer)(request, done);
      });
}

Result<coord::Space> Service::NewSpace(const v1::SpaceRequest& asked) const {
  const Result<consensus::Protocol> protocol =
      asked.protocol().empty() ? config_.protocol : consensus::ParseProtocol(asked.protocol());
  if (!protocol.ok()) return protocol.status();
  coord::Space space;
  space.name = asked.name();
  space.protocol = *protocol;
  space.quota_bytes = config_.quota_bytes;
  RETURN_IF_ERROR(TakeSettings(asked, space));
  return space;
}

fleet::Done Service::ThenShow(std::string name, Answer answer) {
  return [this, name = std::move(name), answer = std::move(answer)](const Status& status) {
    if (!status.ok()) return answer(status);
    const coord::Space* space = table().Named(name);
    if (space == nullptr) return answer(std::string());
    manager_.status_collector().Take(space->group, [this, answer, row = *space](const fleet::Reports& reports) {
      v1::SpaceResponse response;
      *response.mutable_space() = InfoOf(row, manager_.repairer().nodes(), reports);
      answer(response.SerializeAsString());
    });
  };
}

void Service::Create(const v1::SpaceRequest& request, const Answer& answer) {
  Result<coord::Space> space = NewSpace(request);
  if (!space.ok()) return answer(space.status());
  if (const Status free = CheckNotOwnPorts(config_, space->ports); !free.ok()) return answer(free);
  manager_.admin().Create(*std::move(space), [show = ThenShow(request.name(), answer)](const Result<GroupId>& made) {
    show(made.status());
  });
}

void Service::Update(const v1::SpaceRequest& request, const Answer& answer) {
  coord::Space asked;  // with none of the ports that the space has already
  if (const Status taken = TakeSettings(request, asked); !taken.ok()) return answer(taken);
  if (const Status free = CheckNotOwnPorts(config_, asked.ports); !free.ok()) return answer(free);
  const auto change = [request](coord::Space& space) {
    if (!request.protocol().empty() && request.protocol() != consensus::ProtocolName(space.protocol)) {
      return Status::InvalidArgument("quorate: a space keeps its protocol: restore a snapshot of it into a new one");
    }
    return TakeSettings(request, space);
  };
  manager_.admin().Update(request.name(), change, ThenShow(request.name(), answer));
}

void Service::Delete(const v1::DeleteSpaceRequest& request, const Answer& answer) {
  if (request.confirm() != request.name()) {
    return answer(Status::InvalidArgument("quorate: nothing was deleted: it is confirmed by the space's name"));
  }
  manager_.admin().Delete(request.name(), request.force(), ThenShow(request.name(), answer));
}

void Service::Move(const v1::SpaceMove& request, const Answer& answer) {
  if (request.leader())
    return manager_.admin().MoveLeader(request.name(), request.to(), ThenShow(request.name(), answer));
  manager_.admin().MoveReplica(request.name(), request.from(), request.to(), ThenShow(request.name(), answer));
}

void Service::SetPolicy(const v1::FleetPolicyRequest& request, const Answer& answer) {
  // Without a read barrier: if that failed, the client would be told that nothing has changed.
  const fleet::Done list = [this, answer](const Status& status) {
    v1::ListSpacesRequest local;
    local.set_serializable(true);
    status.ok() ? List(local, answer) : answer(status);
  };
  const fleet::Done drain = [this, request, list](const Status& status) {
    if (!status.ok() || !request.has_drain()) return list(status);
    const Result<fleet::NodeFacts> node = fleet::NodeNamed(manager_.repairer().nodes(), request.node());
    node.ok() ? manager_.admin().Drain(node->id, request.drain(), list) : list(node.status());
  };
  manager_.admin().SetPolicy(std::bind_front(ChangePolicy, request), drain);
}

void Service::Describe(const v1::SpaceRequest& request, const Answer& answer) {
  const auto find = [this, name = request.name()](const fleet::Done& found) {
    found(manager_.admin().Row(name).status());
  };
  manager_.admin().OnTable(find, ThenShow(request.name(), answer));
}

void Service::Survey(bool serializable, const Answer& answer, std::function<std::string(const fleet::Reports&)> tell) {
  const fleet::Done take = [this, answer, tell = std::move(tell)](const Status& passed) {
    if (!passed.ok()) return answer(passed);
    manager_.status_collector().Take({}, [answer, tell](const fleet::Reports& reports) { answer(tell(reports)); });
  };
  serializable ? take({}) : manager_.context().first_group.backend().ReadBarrier({}, take);
}

void Service::List(const v1::ListSpacesRequest& request, const Answer& answer) {
  Survey(request.serializable(), answer, [this](const fleet::Reports& reports) {
    return ListOf(table(), manager_.repairer().nodes(), reports).SerializeAsString();
  });
}

void Service::Balance(const v1::ListSpacesRequest& request, const Answer& answer) {
  Survey(request.serializable(), answer, [this](const fleet::Reports& reports) {
    const fleet::Nodes nodes = manager_.repairer().nodes();
    v1::BalanceResponse response;
    for (const fleet::PlannedMove& planned : fleet::PlanBalance(table().all(), nodes, reports)) {
      v1::SpaceMove& move = *response.add_moves();
      move.set_name(table().Find(planned.group)->name);
      move.set_from(NameOfNode(nodes, planned.from));
      move.set_to(NameOfNode(nodes, planned.to));
      move.set_leader(planned.leader);
    }
    return response.SerializeAsString();
  });
}

}  // namespace quorate::server::spaces
