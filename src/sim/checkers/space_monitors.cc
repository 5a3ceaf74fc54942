#include "sim/checkers/space_monitors.h"

#include <algorithm>

#include "consensus/quorum.h"
#include "coord/space/space_table.h"
#include "replica/peer_message.h"
#include "spaces/replicas/replica_links.h"

namespace quorate::sim {

void SpaceMonitors::OnTable(const coord::SpaceTable& table) {
  for (const auto& [group, row] : table.all()) {
    if (!spaces_.contains(group)) {
      auto monitor =
          std::make_unique<Monitor>(trace_, row.protocol, consensus::Membership{row.initial_voters, {}, {}}, 0);
      monitor->ReportTo(system_group_, group,
                        row.name + " (" + std::string(consensus::ProtocolName(row.protocol)) + ")");
      spaces_[group] = {row, std::move(monitor), true, row.initial_voters.size()};
    }
    MonitoredSpace& space = spaces_.at(group);
    const bool moved = row.desired != space.row.desired && row.phase != coord::Space::Phase::kForceDeleting;
    if (!space.listed || row.generation < space.row.generation + (moved ? 1 : 0)) {
      space.monitor->Report("placement", "the table goes back to generation " + std::to_string(row.generation));
    }
    space.row = row;
    space.min_replicas = std::min<std::size_t>(space.min_replicas, row.replica_count);
  }
  for (auto& [group, space] : spaces_) space.listed = table.Find(group) != nullptr;
}

void SpaceMonitors::OnFirstApplied(GroupId group, const coord::Machine& machine) {
  if (group == coord::kSystemGroup) return OnTable(machine.spaces());
  MonitoredSpace& space = spaces_.at(group);
  const std::uint64_t generation = machine.spaces().desired_config().generation;
  if (generation < std::exchange(space.config_generation, generation)) {
    space.monitor->Report("placement",
                          "its desired configuration goes back to generation " + std::to_string(generation));
  }
  if (const std::size_t voters = space.monitor->members().voters.size(); voters < space.min_replicas) {
    space.monitor->Report("placement", "it has " + std::to_string(voters) + " voters, fewer than were ever configured");
  }
  const std::vector<ReplicaId> before = std::exchange(space.voters, space.monitor->members().voters);
  if (std::ranges::includes(space.voters, before)) return;
  for (const ReplicaId voter : space.voters) {
    if (space.loaded.contains(voter) || std::ranges::binary_search(space.row.voters, voter)) continue;
    space.monitor->Report("placement",
                          "a voter is replaced by replica " + std::to_string(voter.value) + ", which has no state");
  }
}

bool SpaceMonitors::OnSent(ReplicaId from, ReplicaId to, const Bytes& frame) {
  if (replica::GroupOfPeerMessage(frame.view()) == coord::kSystemGroup) return false;
  const std::string prefix = spaces::PeerRouter::NewFrame(spaces::Channel::kReplicas).str();
  if (!frame.view().starts_with(prefix)) return true;
  const spaces::ReplicaFrame sent =
      spaces::DecodeReplicaFrame(NodeIdOf(from), NodeIdOf(to), frame.SliceOf(frame.view().substr(prefix.size())))
          .value();
  const replica::PeerMessage message = replica::DecodePeerMessage(sent.group, sent.payload).value();
  MonitorFor(sent.group).OnSent(sent.from, sent.to, replica::EncodePeerMessage(coord::kSystemGroup, message));
  return true;
}

void SpaceMonitors::OnReplicaStarted(GroupId group, ReplicaId replica) {
  if (!spaces_.at(group).dropped.contains(replica)) return;
  MonitorFor(group).Report(
      "placement", "replica " + std::to_string(replica.value) + " is created again, without its earlier promises");
}

void SpaceMonitors::OnReplicaDropped(GroupId group, ReplicaId replica) {
  MonitoredSpace& space = spaces_.at(group);
  space.dropped.insert(replica);
  if (!space.serving() || !consensus::IsVoter(space.monitor->members(), replica)) return;
  space.monitor->Report("placement", "replica " + std::to_string(replica.value) + " is dropped while it is a voter");
}

}  // namespace quorate::sim
