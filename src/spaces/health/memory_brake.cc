#include "spaces/health/memory_brake.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "host/peers/reachability.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kLeaderPollIntervalNs = 2 * kSecond;
constexpr std::uint64_t kTicksPerApprovalScan = 10;

}  // namespace

BrakeDecision DecideBrake(const BrakeFacts& facts) {
  const std::uint64_t threshold = MemoryThresholdBytes(facts.memory.limit_bytes);
  const std::uint64_t headroom = facts.memory.limit_bytes - threshold;
  const std::uint64_t allowance = headroom / 4 / facts.groups;
  const auto is_grown = [&](std::uint64_t bytes) {
    return facts.baseline_bytes && bytes > *facts.baseline_bytes + allowance;
  };

  const bool is_critical = facts.memory.resident_bytes >= threshold + headroom / 4 * 3;
  const bool another_has_memory = facts.other_voters_with_memory > 0;
  const bool stops_growth = is_grown(facts.local_bytes) && (facts.is_spare || (is_critical && another_has_memory));

  const std::uint64_t leader_bytes = facts.leader_bytes.value_or(0);
  const std::uint64_t bytes_max = another_has_memory ? threshold : facts.memory.limit_bytes;
  const bool is_too_large = leader_bytes > bytes_max - std::min(bytes_max, facts.other_groups_bytes);
  const bool refuses_snapshot = facts.needs_snapshot_approval && is_too_large;

  // The replica keeps its old state while it receives and verifies the new one.
  const bool has_room_to_skip = facts.memory.resident_bytes + 2 * leader_bytes <= facts.memory.limit_bytes;
  const bool has_shrunk = leader_bytes != 0 && !is_grown(leader_bytes) && has_room_to_skip;

  return {.pauses = stops_growth || refuses_snapshot,
          .skips_backlog = stops_growth && !refuses_snapshot && has_shrunk,
          .approves_snapshot = facts.needs_snapshot_approval && facts.leader_bytes && !refuses_snapshot};
}

void MemoryBrake::Tick(const MemoryUse& memory, bool lacks_memory) {
  const bool scans = ++ticks_ % kTicksPerApprovalScan == 0;
  if (!lacks_memory && groups_.empty() && !(scans && AnyNeedsSnapshotApproval())) return;

  const std::vector<LocalGroup> local_groups = LocalGroups();
  std::uint64_t total_bytes = 0;
  for (const LocalGroup& local : local_groups) total_bytes += local.bytes;

  std::map<GroupId, GroupState> previous = std::exchange(groups_, {});
  for (const LocalGroup& local : local_groups) {
    const auto known = previous.find(local.group);
    const bool is_known = known != previous.end() && known->second.replica == local.replica;
    GroupState& state = groups_[local.group];
    state = is_known ? known->second : GroupState{.replica = local.replica};
    if (!lacks_memory) {
      state.baseline_bytes.reset();
    } else if (!state.baseline_bytes) {
      state.baseline_bytes = local.bytes;
    }

    BrakeFacts facts{.memory = memory,
                     .groups = local_groups.size(),
                     .other_groups_bytes = total_bytes - local.bytes,
                     .local_bytes = local.bytes,
                     .baseline_bytes = state.baseline_bytes,
                     .leader_bytes = state.leader_bytes,
                     .needs_snapshot_approval = NeedsSnapshotApproval(local.group)};
    CountVoters(local.group, &facts);
    Apply(local.group, DecideBrake(facts), &state);

    if (state.decision.pauses || facts.needs_snapshot_approval) {
      PollLeader(local.group, &state);
    } else if (lacks_memory) {
      state.leader_bytes.reset();  // It would be outdated when it is next needed.
    } else {
      groups_.erase(local.group);
    }
  }
}

std::size_t MemoryBrake::paused_groups() const {
  return std::ranges::count_if(groups_, [](const auto& entry) { return entry.second.decision.pauses; });
}

// A replica that needs a snapshot is not steady, so it soon returns to the main thread.
bool MemoryBrake::NeedsSnapshotApproval(GroupId group) const {
  if (group == coord::kSystemGroup) return context_.system_group.group().NeedsSnapshotApproval();
  const Replica& replica = *replicas_.Find(group);
  return !replica.strand().offloaded() && replica.host().group().NeedsSnapshotApproval();
}

bool MemoryBrake::AnyNeedsSnapshotApproval() const {
  return NeedsSnapshotApproval(coord::kSystemGroup) ||
         std::ranges::any_of(replicas_.all(), [this](const auto& entry) { return NeedsSnapshotApproval(entry.first); });
}

std::vector<MemoryBrake::LocalGroup> MemoryBrake::LocalGroups() const {
  std::vector<LocalGroup> groups;
  groups.push_back(
      {coord::kSystemGroup, MemberIdOf(context_.self), context_.system_group.machine().memory().state_bytes()});
  for (const auto& [group, replica] : replicas_.all()) {
    groups.push_back({group, replica->spec().self, replica->memory().state_bytes()});
  }
  return groups;
}

// The table stops changing while the system group is paused, so a replica's own membership is preferred.
void MemoryBrake::CountVoters(GroupId group, BrakeFacts* facts) const {
  const std::vector<ReplicaId>* voters = nullptr;
  if (group == coord::kSystemGroup) {
    voters = &context_.system_group.group().membership().voters;
  } else if (const Replica& replica = *replicas_.Find(group); !replica.strand().offloaded()) {
    voters = &replica.host().group().membership().voters;
  }
  // A new replica knows no membership until it has its first snapshot.
  if (voters == nullptr || voters->empty()) {
    const coord::Space* row = context_.table().Find(group);
    if (row != nullptr) voters = &row->desired;
  }
  if (voters == nullptr) return;

  facts->other_voters_with_memory = std::ranges::count_if(
      *voters, [this](ReplicaId voter) { return !coord::IsSameNode(voter, context_.self) && HasMemory(voter); });

  std::vector<ReplicaId> working = *voters;
  std::erase_if(working, [this](ReplicaId voter) { return !CanAcknowledge(voter); });
  // Any of them may be the leader.
  const auto reachability = host::Reachability::Current(context_.peers());
  const auto reaches_majority = [&](ReplicaId voter) {
    const auto is_connected = [&](ReplicaId other) { return reachability.AreConnected(voter, other); };
    return 2 * std::ranges::count_if(working, is_connected) > std::ssize(*voters);
  };
  facts->is_spare = !working.empty() && std::ranges::all_of(working, reaches_majority);
}

bool MemoryBrake::CanAcknowledge(coord::NodeTag peer) const {
  return !coord::IsSameNode(peer, context_.self) && HasMemory(peer) && !context_.IsDegraded(peer) &&
         !context_.quarantined_nodes.contains(context_.NodeOf(peer));
}

bool MemoryBrake::HasMemory(coord::NodeTag peer) const {
  const host::NodeCapacity capacity = context_.peers().CapacityOf(peer);
  return capacity.is_reachable && !capacity.lacks_memory;
}

void MemoryBrake::Apply(GroupId group, const BrakeDecision& decision, GroupState* state) {
  const BrakeDecision before = std::exchange(state->decision, decision);
  if (decision == before && !decision.skips_backlog) return;  // A replica cannot skip while it loads a snapshot.

  Replica* const replica = replicas_.Find(group);  // Null for the system group.
  const std::string space = replica != nullptr ? replica->spec().name : std::string(coord::kDefaultSpace);
  if (decision.pauses && !before.pauses) {
    LogWarn("this node lacks the memory for the writes of space " + space +
            ": it steps aside, and stops applying them");
  } else if (before.pauses && !decision.pauses) {
    LogInfo("this node applies the writes of space " + space + " again");
  }

  const auto tell = [decision](host::GroupHost& host) {
    host.group().PauseApplying(decision.pauses);
    if (decision.skips_backlog) host.group().SkipBacklog();
    host.group().ApproveSnapshot(decision.approves_snapshot);
  };
  if (replica != nullptr) {
    replica->RunOnHost(tell);
  } else {
    tell(context_.system_group);
  }
}

void MemoryBrake::PollLeader(GroupId group, GroupState* state) {
  if (context_.now_ns() < state->next_poll_ns) return;
  state->next_poll_ns = context_.now_ns() + kLeaderPollIntervalNs;

  context_.collect_status(group, lifetime_.Guard([this, group](const Reports& reports) {
    const auto found = groups_.find(group);
    const ReplicaReport* leader = MostAuthoritativeReport(reports, group);
    if (found == groups_.end() || leader == nullptr || leader->replica == found->second.replica) return;
    found->second.leader_bytes = leader->resident_bytes;
  }));
}

}  // namespace quorate::spaces
