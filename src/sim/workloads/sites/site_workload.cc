#include "sim/workloads/sites/site_workload.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/time_units.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/space_runtime.h"

namespace quorate::sim {

SiteWorkload::SiteWorkload(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : enabled_(scenario.sites),
      cluster_(cluster),
      random_(SeededRandom::ForPurpose(seed, "sites")),
      reads_(seed, cluster),
      drill_(seed, scenario.transactions.high != 0, cluster) {}

void SiteWorkload::Start() {
  if (!enabled_) return;
  for (const auto& member : cluster_.members()) member->set_zone(member->id().value % 2 == 1 ? "a" : "b");
  tie_breaker_ = cluster_.members().back().get();
  cluster_.members().back()->set_zone("c");
  Member& read_replica = cluster_.AddMember();
  Member& standby = cluster_.AddMember();
  standby_ = &standby;
  read_replica.set_zone("d");
  standby.set_zone("d");
  for (const auto& a : cluster_.members()) {
    for (const auto& b : cluster_.members()) {
      if (a->id() < b->id()) cluster_.network().Place(a->id(), b->id(), /*apart=*/a->zone() != b->zone());
    }
  }
  const bool joined = Await("liveness", [&] { return SetRole(*tie_breaker_, coord::NodeRole::kTieBreaker); }) &&
                      Await("liveness", [&] { return SetRole(read_replica, coord::NodeRole::kReadReplica); }) &&
                      Await("liveness", [&] { return SetRole(standby, coord::NodeRole::kStandby); }) &&
                      Await("liveness", [&] { return Join(read_replica); }) &&
                      Await("liveness", [&] { return Join(standby); });
  if (!joined) return;
  reads_.Start();
  drill_.Start(standby);
  ChangeLeaderZones();
}

void SiteWorkload::Stop() {
  stopped_ = true;
  reads_.Stop();
  drill_.Stop();
}

bool SiteWorkload::Await(const char* checker, const std::function<std::string()>& step) {
  constexpr std::uint64_t kTimeoutNs = 90 * kSecond;
  const std::uint64_t deadline_ns = cluster_.scheduler().now() + kTimeoutNs;
  while (cluster_.RunUntil(cluster_.scheduler().now() + kSecond / 4)) {
    const std::string problem = step();
    if (problem.empty()) return true;
    if (cluster_.scheduler().now() >= deadline_ns) cluster_.monitor().Report(checker, problem);
  }
  return false;
}

// Also enters the zones of all members.
std::string SiteWorkload::SetRole(const Member& member, coord::NodeRole role) {
  Member* leader = cluster_.leader();
  if (leader == nullptr) return "no leader is elected";
  const std::string name = Numbered("n", member.id().value);
  if (leader->machine().spaces().policy().RoleOf(name, /*is_learner=*/true) == role) return "";
  const auto change = [this, name, role](coord::PlacementPolicy& policy, const spaces::Nodes&) {
    for (const auto& node : cluster_.members()) policy.SetZone(Numbered("n", node->id().value), node->zone());
    policy.SetRole(name, role);
    return Status();
  };
  leader->executor().Post(
      [leader, change] { leader->spaces().manager().admin().SetPolicy(change, [](const Status&) {}); });
  return "the role of " + name + " cannot be set";
}

std::string SiteWorkload::Join(Member& newcomer) {
  Member* leader = cluster_.leader();
  const members::MemberList table = leader == nullptr ? members::MemberList() : leader->Tell();
  if (table.empty()) return "no leader is elected";
  const auto row = std::ranges::find(table, newcomer.id(), &coord::MemberInfo::id);
  if (row == table.end()) {
    const coord::Command add{{}, coord::AddMember{newcomer.id(), {newcomer.address()}, /*learner=*/true}};
    leader->executor().Post([leader, add] { leader->backend().Propose({}, coord::Command(add), [](const auto&) {}); });
  } else if (!newcomer.has_process()) {
    cluster_.Restart(newcomer);
  } else if (!row->name.empty()) {
    newcomer.set_standing(Standing::kMember);
    return "";
  }
  return Numbered("a read replica does not join: member ", newcomer.id().value);
}

void SiteWorkload::ChangeLeaderZones() {
  if (stopped_) return;
  cluster_.scheduler().After(random_.Below(6 * kSecond), kSimulator, [this] { ChangeLeaderZones(); });
  Member& member = *random_.Pick(cluster_.members());
  if (!member.running()) return;
  const std::vector<std::vector<std::string>> choices = {{}, {"a"}, {"b"}, {"b", "a"}, {"c", "d", "a"}};
  member.executor().Post([&member, zones = random_.Pick(choices), number = random_.Below(4)] {
    const auto set = [zones](auto& row, const auto&...) {
      row.leader_zones = zones;
      return Status();
    };
    spaces::SpaceAdmin& admin = member.spaces().manager().admin();
    number == 0 ? admin.SetPolicy(set, [](const Status&) {})
                : admin.Update(Numbered("s", number), set, [](const Status&) {});
  });
}

std::string SiteWorkload::MisplacedLeader(GroupId group, const std::vector<std::string>& leader_zones) const {
  const std::vector<NodeId>& draining = cluster_.leader()->machine().spaces().policy().draining;
  std::optional<std::ptrdiff_t> leader_rank;
  std::ptrdiff_t best_rank = PTRDIFF_MAX;
  for (const ReplicaId voter : cluster_.monitor().spaces().MonitorFor(group).members().voters) {
    Member& member = cluster_.member(ReplicaId(coord::NodeTag(voter).value));
    if (!member.running()) return "a member is down";
    const std::ptrdiff_t rank =
        &member == tie_breaker_ ? PTRDIFF_MAX : std::ranges::find(leader_zones, member.zone()) - leader_zones.begin();
    const spaces::Replica* replica = member.spaces().manager().replicas().Find(group);
    if (group == coord::kSystemGroup ? member.leads() : replica != nullptr && replica->is_leader()) leader_rank = rank;
    if (std::ranges::count(draining, NodeIdOf(member.id())) == 0) best_rank = std::min(best_rank, rank);
  }
  if (leader_rank && *leader_rank <= best_rank) return "";
  return Numbered("the leadership does not move to the preferred zone in group ", group.value);
}

bool SiteWorkload::AwaitLeaders() {
  if (!enabled_) return true;
  const auto misplaced_leader = [this]() -> std::string {
    if (cluster_.leader() == nullptr) return "no leader is elected";
    const coord::SpaceTable& table = cluster_.leader()->machine().spaces();
    std::string problem = MisplacedLeader(coord::kSystemGroup, table.policy().leader_zones);
    for (const auto& [group, space] : table.all()) {
      if (problem.empty() && space.phase == coord::Space::Phase::kServing)
        problem = MisplacedLeader(group, space.leader_zones);
    }
    return problem;
  };
  // A standby keeps passing read barriers, and the checks that follow need a cluster at rest.
  return Await("liveness", [this] { return SetRole(*standby_, coord::NodeRole::kReadReplica); }) &&
         Await("placement", misplaced_leader);
}

std::string SiteWorkload::CrowdedSpace() const {
  Member* leader = cluster_.leader();
  if (leader == nullptr) return "no leader is elected";
  const spaces::Nodes nodes = leader->spaces().manager().repairer().Members();
  for (const auto& [group, space] : leader->machine().spaces().all()) {
    if (space.phase != coord::Space::Phase::kServing) continue;
    std::map<std::string, int> voters_in;
    int most = 0;
    for (const spaces::NodeInfo& node : nodes) {
      if (coord::ReplicaOnNode(node.id, space.voters)) most = std::max(most, ++voters_in[node.zone]);
    }
    for (const spaces::NodeInfo& node : nodes) {
      const bool is_free =
          !coord::NeverVotes(node.role) && !node.draining && !coord::ReplicaOnNode(node.id, space.voters);
      if (is_free && voters_in[node.zone] + 1 < most)
        return "the replicas of " + space.name + " do not spread to zone " + node.zone;
    }
  }
  return "";
}

void SiteWorkload::LoseSiteAndBringItBack() {
  constexpr std::uint64_t kReplaceAfterMs = 1'000;
  const auto replace_soon = [this]() -> std::string {
    Member* leader = cluster_.leader();
    if (leader == nullptr) return "no leader is elected";
    if (leader->machine().spaces().policy().replace_after_ms == kReplaceAfterMs)
      return SetRole(*tie_breaker_, coord::NodeRole::kRegular);
    const auto change = [](coord::PlacementPolicy& policy, const spaces::Nodes&) {
      policy.replace_after_ms = kReplaceAfterMs;
      policy.draining.clear();
      return Status();
    };
    leader->executor().Post(
        [leader, change] { leader->spaces().manager().admin().SetPolicy(change, [](const Status&) {}); });
    return "the policy cannot be set";
  };
  if (!enabled_ || !Await("liveness", replace_soon)) return;
  std::vector<Member*> site;
  for (const auto& member : cluster_.members()) {
    if (member->zone() == "b" && member->running()) site.push_back(member.get());
  }
  for (Member* member : site) cluster_.Crash(*member, Exit::kHost, env::Survival::kNothing);
  if (!cluster_.RunUntil(cluster_.scheduler().now() + 10 * kSecond)) return;
  for (Member* member : site) cluster_.Restart(*member);
  Await("placement", [this] { return CrowdedSpace(); });
}

}  // namespace quorate::sim
