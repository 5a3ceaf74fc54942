#include "server/services/space_messages.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "base/quantities.h"
#include "env/posix/host_port.h"
#include "frontend/etcd/spaces/count_call.h"
#include "server/services/space_overrides.h"

namespace quorate::server {
namespace {

using Wire = coord::SpacePort::Wire;

Status ParsePorts(Wire protocol, const std::string& list, coord::Space& space) {
  constexpr std::size_t kAddressMax = 260;
  std::erase_if(space.ports, [protocol](const coord::SpacePort& port) { return port.wire == protocol; });
  for (const std::string_view text : SplitList(list)) {
    const bool any_host = text.starts_with(':');
    const Result<env::HostPort> address = env::ParseHostPort(std::string(any_host ? "localhost" : "").append(text));
    const bool printable = std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~' && c != '/'; });
    if (!address.ok() || address->port == 0 || !printable || text.size() > kAddressMax) {
      return Status::InvalidArgument("quorate: a port of a space is written :PORT or HOST:PORT");
    }
    space.ports.push_back({protocol, any_host ? "" : address->host, address->port});
  }
  return Status::Ok();
}

std::string FormatPorts(Wire protocol, const coord::Space& space) {
  std::string list;
  for (const coord::SpacePort& port : space.ports) {
    if (port.wire != protocol) continue;
    list.append(list.empty() ? "" : ",")
        .append(env::HostPort{port.host, static_cast<std::uint16_t>(port.port)}.ToString());
  }
  return list;
}

v1::SpaceRequest MakeSettings(const coord::Space& space) {
  v1::SpaceRequest settings;
  settings.set_name(space.name);
  settings.set_protocol(std::string(consensus::ProtocolName(space.protocol)));
  settings.set_copies(space.replica_count);
  settings.set_nodes(absl::StrJoin(space.nodes, ","));
  if (!space.leader_zones.empty()) settings.set_leader_zones(absl::StrJoin(space.leader_zones, ","));
  settings.set_across_zones(space.distinct_zones);
  if (space.needs_credentials) settings.set_closed(true);
  settings.set_quota_bytes(space.quota_bytes);
  settings.set_listen(FormatPorts(Wire::kEtcd, space));
  settings.set_listen_zookeeper(FormatPorts(Wire::kZooKeeper, space));
  settings.set_listen_consul(FormatPorts(Wire::kConsul, space));
  settings.set_listen_dns(FormatPorts(Wire::kDns, space));
  DescribeOverrides(space.overrides, &settings);
  return settings;
}

const spaces::ReplicaReport* FindReplicaReport(const spaces::Reports& reports, GroupId group, ReplicaId replica) {
  const auto space_reports = reports.find(group);
  if (space_reports == reports.end()) return nullptr;
  const auto found = std::ranges::find(space_reports->second, replica, &spaces::ReplicaReport::replica);
  return found == space_reports->second.end() ? nullptr : &*found;
}

const char* RoleOfReplica(const coord::Space& space, ReplicaId replica, const spaces::ReplicaReport* report,
                          const spaces::NodeInfo* node) {
  if (std::ranges::binary_search(space.leaving, replica)) return "leaving";
  if (report == nullptr) return node != nullptr && node->reachable ? "arriving" : "unreachable";
  if (report->problem == spaces::kSteppedAsideProblem) return "degraded";
  if (!report->problem.empty()) return "broken";
  if (!report->is_serving) return "arriving";
  return std::ranges::binary_search(space.readers, replica) ? "read replica" : "follower";
}

// A needed move may not have started yet, because ReplicaRepairer limits the number of concurrent moves.
bool HasPendingMove(coord::Space space, spaces::Nodes nodes) {
  return spaces::FixPlacement(space, nodes);
}

const char* StateOfSpace(const coord::Space& space, const spaces::Nodes& nodes, bool has_leader, std::size_t voting) {
  if (space.phase == coord::Space::Phase::kRestoring) return "restoring";
  if (space.phase != coord::Space::Phase::kServing) return "deleting";
  if (!has_leader) return "leaderless";
  if (space.moving()) return "moving";
  if (voting < space.replica_count) return "degraded";
  return HasPendingMove(space, nodes) ? "moving" : "serving";
}

const char* StateOfNode(const spaces::NodeInfo& node) {
  if (node.name.empty()) return "unstarted";
  if (!node.reachable) return node.dead ? "dead" : "unreachable";
  return node.draining ? "draining" : "up";
}

}  // namespace

Status ParseLeaderZones(const std::string& list, std::vector<std::string>* zones) {
  constexpr std::size_t kLeaderZonesMax = 16;
  const std::vector<std::string_view> names = SplitList(list);
  if (names.size() > kLeaderZonesMax)
    return Status::InvalidArgument("quorate: a space has at most " + std::to_string(kLeaderZonesMax) + " leader zones");
  for (const std::string_view name : names) {
    RETURN_IF_ERROR(coord::ValidateLabel("zone", name));
    if (std::ranges::count(names, name) != 1)
      return Status::InvalidArgument("quorate: zone " + std::string(name) + " is named twice");
  }
  zones->assign(names.begin(), names.end());
  return Status::Ok();
}

Status ApplySpaceSettings(const v1::SpaceRequest& request, coord::Space& space) {
  if (request.quota_bytes() < 0) return Status::InvalidArgument("quorate: a quota is not negative; 0 is none");
  const std::vector<std::string_view> nodes = SplitList(request.nodes());
  if (request.has_nodes()) space.nodes.assign(nodes.begin(), nodes.end());
  if (request.has_leader_zones()) RETURN_IF_ERROR(ParseLeaderZones(request.leader_zones(), &space.leader_zones));
  if (request.copies() != 0) space.replica_count = request.copies();
  if (request.has_across_zones()) space.distinct_zones = request.across_zones();
  if (request.has_closed()) space.needs_credentials = request.closed();
  if (request.has_quota_bytes()) space.quota_bytes = request.quota_bytes();
  if (request.has_listen()) RETURN_IF_ERROR(ParsePorts(Wire::kEtcd, request.listen(), space));
  if (request.has_listen_zookeeper()) RETURN_IF_ERROR(ParsePorts(Wire::kZooKeeper, request.listen_zookeeper(), space));
  if (request.has_listen_consul()) RETURN_IF_ERROR(ParsePorts(Wire::kConsul, request.listen_consul(), space));
  if (request.has_listen_dns()) RETURN_IF_ERROR(ParsePorts(Wire::kDns, request.listen_dns(), space));
  return ApplyOverrides(request, space.overrides);
}

std::string NameOfNode(const spaces::Nodes& nodes, coord::NodeTag tag) {
  const spaces::NodeInfo* node = spaces::FindNode(nodes, tag);
  return node == nullptr ? "(removed)" : node->name;
}

v1::SpaceInfo MakeSpaceInfo(const coord::Space& space, const spaces::Nodes& nodes, const spaces::Reports& reports) {
  v1::SpaceInfo info;
  *info.mutable_settings() = MakeSettings(space);
  info.set_id(space.group.value);
  info.set_created_unix_ms(space.created_ms);
  info.set_trusted_ca_expires_unix_ms(space.overrides.trusted_ca_expires_ms);
  ReplicaId leader;
  if (const spaces::ReplicaReport* best_report = spaces::MostAuthoritativeReport(reports, space.group)) {
    if (best_report->is_leader) leader = best_report->replica;
    info.set_size_bytes(best_report->size_bytes);
    info.set_revision(best_report->revision);
    info.set_alarmed(best_report->alarmed);
    if (best_report->contents) *info.mutable_contents() = frontend::etcd::ToMessage(*best_report->contents);
  }
  if (leader) info.set_leader(NameOfNode(nodes, leader));
  std::vector<ReplicaId> replicas = space.placed();
  std::ranges::sort(replicas, {}, [&](ReplicaId replica) { return NameOfNode(nodes, replica); });
  std::size_t voting = 0;
  for (const ReplicaId id : replicas) {
    const spaces::ReplicaReport* report = FindReplicaReport(reports, space.group, id);
    v1::SpaceInfo::Copy& replica = *info.add_copies();
    replica.set_node(NameOfNode(nodes, id));
    replica.set_role(id == leader ? "leader" : RoleOfReplica(space, id, report, spaces::FindNode(nodes, id)));
    replica.set_never_votes(std::ranges::binary_search(space.readers, id));
    if (report == nullptr) continue;
    replica.set_asleep(report->quiesced);
    replica.set_applied(report->applied.value);
    replica.set_trouble(report->problem);
    info.set_load(std::max(info.load(), report->load));
    voting += report->is_serving && !replica.never_votes() ? 1 : 0;
  }
  info.set_state(StateOfSpace(space, nodes, bool(leader), voting));
  return info;
}

v1::SpaceInfo MakeDefaultSpaceInfo(coord::Space space, const spaces::Nodes& nodes, const spaces::Reports& reports) {
  space.group = coord::kSystemGroup;
  space.name = coord::kDefaultSpace;
  for (const spaces::NodeInfo& node : nodes)
    (coord::NeverVotes(node.role) ? space.readers : space.desired).push_back(MemberIdOf(node.id));
  std::ranges::sort(space.desired);
  std::ranges::sort(space.readers);
  space.replica_count = space.desired.size();
  space.voters = space.desired;
  v1::SpaceInfo info = MakeSpaceInfo(space, nodes, reports);
  if (info.state() == "moving") info.set_state("serving");  // A draining node keeps its replica of `default`.
  return info;
}

v1::ListSpacesResponse MakeSpaceList(const coord::SpaceTable& table, const spaces::Nodes& nodes,
                                     const spaces::Reports& reports) {
  v1::ListSpacesResponse list;
  list.set_replace_after_ms(table.policy().replace_after_ms);
  list.set_moves_at_once(table.policy().moves_at_once);
  std::map<std::string_view, const coord::Space*> by_name;
  for (const auto& [group, space] : table.all()) by_name[space.name] = &space;
  for (const auto& [name, space] : by_name) *list.add_spaces() = MakeSpaceInfo(*space, nodes, reports);
  spaces::Nodes sorted = nodes;
  std::ranges::sort(sorted, {}, &spaces::NodeInfo::name);
  for (const spaces::NodeInfo& facts : sorted) {
    v1::ListSpacesResponse::Node& node = *list.add_nodes();
    node.set_name(facts.name);
    node.set_zone(facts.zone);
    node.set_state(StateOfNode(facts));
    node.set_role(std::string(coord::NameOf(facts.role)));
    node.set_learner(facts.is_learner);
    for (const auto& [group, space] : table.all()) {
      const ReplicaId replica = coord::ReplicaOnNode(facts.id, space.placed());
      if (replica) node.set_copies(node.copies() + 1);
      const spaces::ReplicaReport* report = FindReplicaReport(reports, group, replica);
      if (report == nullptr) continue;
      node.set_leaders(node.leaders() + (report->is_leader ? 1 : 0));
      node.set_size_bytes(node.size_bytes() + report->size_bytes);
      node.set_load(node.load() + report->load);
    }
  }
  return list;
}

}  // namespace quorate::server
