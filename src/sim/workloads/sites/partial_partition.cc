#include "sim/workloads/sites/partial_partition.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/time_units.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/space_runtime.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kPartitionPollNs = 250 * kMillisecond;
constexpr std::uint64_t kPlacedWithinNs = 30 * kSecond;
constexpr std::uint64_t kQuiescedWithinNs = 3 * kSecond;
constexpr std::uint64_t kKillDelayMaxNs = 15 * kSecond;
constexpr std::uint64_t kPartitionObservedNs = 40 * kSecond;
constexpr std::uint64_t kElectionsEndWithinNs = 3 * kSecond;  // After a group's first write.

constexpr std::array kShapeNames{"partial-one-link", "partial-zone-to-leader", "partial-random-links"};

// Returns null if the member is down or has no replica of the group.
const replica::Group* RunningReplica(Member& member, GroupId group) {
  if (!member.running()) return nullptr;
  if (group == coord::kSystemGroup) return &member.group();
  const spaces::Replica* replica = member.spaces().manager().replicas().Find(group);
  return replica == nullptr ? nullptr : &replica->HostUnchecked().group();
}

std::pair<std::uint64_t, LogIndex> LogEndOf(const replica::Group& replica) {
  const replica::GroupStatus status = replica.status();
  return {status.log_term, status.last_index};
}

// Returns the rank by which `member` itself decides whether to keep the leadership.
std::size_t OwnLeaderRank(Member& member, GroupId group) {
  const coord::SpaceTable& table = member.machine().spaces();
  const coord::Space* space = table.Find(group);
  const spaces::Nodes nodes = member.spaces().manager().repairer().Members();
  const spaces::NodeInfo* node = spaces::FindNode(nodes, member.id());
  if (node == nullptr) return 0;
  return spaces::LeaderRank(*node, space == nullptr ? table.policy().leader_zones : space->leader_zones);
}

}  // namespace

std::string PartialPartition::Run() {
  const std::size_t shape = random_.Below(kShapeNames.size());
  name_ = kShapeNames.at(shape);
  if (!PlaceReplicas() || cluster_.leader() == nullptr) return name_;
  groups_[coord::kSystemGroup] = {};
  for (const auto& [group, space] : cluster_.leader()->machine().spaces().all()) {
    if (space.phase == coord::Space::Phase::kServing && !space.moving()) groups_[group] = {};
  }

  const std::vector<Member*> victims = Inject(static_cast<Shape>(shape));
  if (!cluster_.RunUntil(now() + random_.Below(kKillDelayMaxNs))) return name_;
  for (Member* victim : victims) {
    cluster_.Crash(*victim, random_.Chance(500) ? Exit::kProcess : Exit::kHost, env::Survival::kEverything);
  }

  for (const std::uint64_t end_ns = now() + kPartitionObservedNs; now() < end_ns;) {
    if (!cluster_.RunUntil(now() + kPartitionPollNs)) return name_;
    for (auto& [group, state] : groups_) Observe(group, state);
  }
  for (const auto& [group, state] : groups_) {
    for (Member* voter : VotersOf(group)) {
      if (state.written_ns || !CanWinElection(*voter, group)) continue;
      Report(group, "liveness",
             Numbered("no write succeeds, although a majority could elect member ", voter->id().value));
    }
  }
  return name_;
}

// Gives most spaces a replica on every voter, because three replicas leave few partial partitions to choose from. No
// replica moves afterwards.
bool PartialPartition::PlaceReplicas() {
  Member* leader = cluster_.leader();
  if (leader == nullptr) return false;
  const auto voters = static_cast<std::uint32_t>(VotersOf(coord::kSystemGroup).size());
  const auto keep_replicas = [](coord::PlacementPolicy& policy, const spaces::Nodes&) {
    policy.replace_after_ms = 0;
    policy.draining.clear();
    return Status();
  };
  const auto use_all_voters = [voters](coord::Space& space) {
    space.replica_count = voters;
    space.nodes.clear();
    space.distinct_zones = false;
    return Status();
  };
  leader->executor().Post([this, leader, keep_replicas, use_all_voters] {
    spaces::SpaceAdmin& admin = leader->spaces().manager().admin();
    admin.SetPolicy(keep_replicas, [](const Status&) {});
    for (const auto& [group, space] : leader->machine().spaces().all()) {
      if (random_.Chance(750)) admin.Update(space.name, use_all_voters, [](const Status&) {});
    }
  });

  const auto is_moving = [](const auto& entry) { return entry.second.moving(); };
  for (const std::uint64_t end_ns = now() + kPlacedWithinNs; now() < end_ns;) {
    if (!cluster_.RunUntil(now() + kQuiescedWithinNs)) return false;
    if (std::ranges::none_of(leader->machine().spaces().all(), is_moving)) break;
  }
  return cluster_.RunUntil(now() + kQuiescedWithinNs);
}

void PartialPartition::PreferZone(const std::string& zone) {
  Member* leader = cluster_.leader();
  const auto prefer = [zone](auto& row, const auto&...) {
    row.leader_zones = {zone};
    return Status();
  };
  leader->executor().Post([leader, prefer] {
    spaces::SpaceAdmin& admin = leader->spaces().manager().admin();
    admin.SetPolicy(prefer, [](const Status&) {});
    for (const auto& [group, space] : leader->machine().spaces().all()) {
      admin.Update(space.name, prefer, [](const Status&) {});
    }
  });
}

// Cuts the links, and returns the members that are to be killed later.
std::vector<Member*> PartialPartition::Inject(Shape shape) {
  std::vector<Member*> voters = VotersOf(coord::kSystemGroup);
  for (std::size_t left = voters.size(); left > 1; --left) std::swap(voters[left - 1], voters[random_.Below(left)]);
  const Member* leader = cluster_.leader();
  const std::string preferred_zone = leader->zone() == "a" ? "b" : "a";
  const auto reaches_only_leader = [&](const Member* member) { return member->zone() == preferred_zone; };

  std::size_t victims = 0;
  switch (shape) {
    case Shape::kOneLink:
      if (voters.size() > 1) Cut(*voters[0], *voters[1]);
      victims = 2;
      break;
    case Shape::kZoneToLeader:
      for (const Member* a : voters) {
        for (const Member* b : voters) {
          if (a != b && b != leader && reaches_only_leader(a)) Cut(*a, *b);
        }
      }
      PreferZone(preferred_zone);
      break;
    case Shape::kRandomLinks:
      for (const Member* a : voters) {
        for (const Member* b : voters) {
          if (a->id() < b->id() && random_.Chance(350)) Cut(*a, *b);
        }
      }
      victims = random_.Below(3);
      break;
  }

  victims = std::min(victims, (voters.size() - 1) / 2);
  return {voters.end() - static_cast<std::ptrdiff_t>(victims), voters.end()};
}

void PartialPartition::Cut(const Member& a, const Member& b) {
  cluster_.network().Cut(a.id(), b.id());
  cluster_.network().Cut(b.id(), a.id());
}

void PartialPartition::Observe(GroupId group, GroupState& state) {
  const std::vector<Member*> voters = VotersOf(group);
  const auto found = std::ranges::find_if(voters, [&](Member* voter) {
    const replica::Group* replica = RunningReplica(*voter, group);
    return replica != nullptr && replica->leadership().role == consensus::Role::kLeader &&
           replica->leadership().established && ReachesMajority(*voter, group);
  });
  if (found == voters.end()) return;
  Member& leader = **found;

  if (!state.written_ns) {
    const auto on_written = [this, &state](const Result<coord::CommandOutcome>& outcome) {
      if (outcome.ok() && !state.written_ns) state.written_ns = now();
    };
    leader.executor().Post([&leader, group, on_written] {
      leader.backend(group).Propose({}, {{}, coord::PutRequest{"partial", Bytes("value")}}, on_written);
    });
    return;
  }
  if (now() < *state.written_ns + kElectionsEndWithinNs) return;

  const Leadership current{RunningReplica(leader, group)->leadership().ballot.number, OwnLeaderRank(leader, group)};
  const std::optional<Leadership> previous = std::exchange(state.leadership, current);
  if (previous && current.term != previous->term && current.rank >= previous->rank) {
    Report(group, "placement", Numbered("the term changes without a better leader, to ", current.term));
  }
}

std::vector<Member*> PartialPartition::VotersOf(GroupId group) const {
  std::vector<Member*> voters;
  for (const ReplicaId voter : cluster_.monitor().spaces().MonitorFor(group).members().voters) {
    voters.push_back(&cluster_.member(ReplicaId(coord::NodeTag(voter).value)));
  }
  return voters;
}

// The result includes `member`, unless it is down.
std::vector<Member*> PartialPartition::ConnectedVoters(Member& member, GroupId group) const {
  if (RunningReplica(member, group) == nullptr) return {};
  std::vector<Member*> voters = VotersOf(group);
  std::erase_if(voters, [&](Member* voter) {
    return RunningReplica(*voter, group) == nullptr || cluster_.network().cut(member.id(), voter->id());
  });
  return voters;
}

bool PartialPartition::ReachesMajority(Member& member, GroupId group) const {
  return 2 * ConnectedVoters(member, group).size() > VotersOf(group).size();
}

bool PartialPartition::CanWinElection(Member& member, GroupId group) const {
  if (!ReachesMajority(member, group)) return false;
  const auto own_log_end = LogEndOf(*RunningReplica(member, group));
  return std::ranges::all_of(ConnectedVoters(member, group),
                             [&](Member* voter) { return LogEndOf(*RunningReplica(*voter, group)) <= own_log_end; });
}

void PartialPartition::Report(GroupId group, const char* checker, const std::string& message) {
  cluster_.monitor().spaces().MonitorFor(group).Report(checker, "under the partition " + name_ + ", " + message);
}

}  // namespace quorate::sim
