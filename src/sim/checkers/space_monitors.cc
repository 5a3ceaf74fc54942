#include "sim/checkers/space_monitors.h"

#include <algorithm>

#include "consensus/quorum/quorum.h"
#include "coord/space/table.h"
#include "replica/peer_message.h"
#include "spaces/replicas/copy_links.h"

namespace quorate::sim {

void SpaceMonitors::OnTable(const coord::SpaceTable& table) {
  for (const auto& [group, row] : table.all()) {
    if (!spaces_.contains(group)) {
      auto monitor = std::make_unique<Monitor>(trace_, row.protocol, consensus::Membership{row.first, {}, {}}, 0);
      monitor->ReportTo(first_group_, group,
                        row.name + " (" + std::string(consensus::ProtocolName(row.protocol)) + ")");
      spaces_[group] = {row, std::move(monitor), true, row.first.size()};
    }
    Watched& space = spaces_.at(group);
    const bool elsewhere = row.wanted != space.row.wanted && row.phase != coord::Space::Phase::kForced;
    if (!space.listed || row.generation < space.row.generation + (elsewhere ? 1 : 0)) {
      space.monitor->Report("placement", "the table goes back to generation " + std::to_string(row.generation));
    }
    space.row = row;
    space.fewest = std::min<std::size_t>(space.fewest, row.replica_count);
  }
  for (auto& [group, space] : spaces_) space.listed = table.Find(group) != nullptr;
}

void SpaceMonitors::OnFirstExecuted(GroupId group, const coord::Machine& machine) {
  if (group == coord::kSystemGroup) return OnTable(machine.spaces());
  Watched& space = spaces_.at(group);
  const std::uint64_t generation = machine.spaces().desired_config().generation;
  if (generation < std::exchange(space.followed, generation)) {
    space.monitor->Report("placement", "its charter goes back to generation " + std::to_string(generation));
  }
  if (const std::size_t voters = space.monitor->members().voters.size(); voters < space.fewest) {
    space.monitor->Report("placement", "it has " + std::to_string(voters) + " voters, fewer than it ever asked for");
  }
  const std::vector<ReplicaId> before = std::exchange(space.voters, space.monitor->members().voters);
  if (std::ranges::includes(space.voters, before)) return;
  for (const ReplicaId voter : space.voters) {
    if (space.loaded.contains(voter) || std::ranges::binary_search(space.row.voters, voter)) continue;
    space.monitor->Report("placement",
                          "a voter leaves for copy " + std::to_string(voter.value) + ", which has no state");
  }
}

bool SpaceMonitors::OnSent(ReplicaId from, ReplicaId to, const Bytes& frame) {
  if (replica::GroupOfPeerMessage(frame.view()) == coord::kSystemGroup) return false;
  const std::string head = fleet::Router::Frame(fleet::Channel::kReplicas).str();
  if (!frame.view().starts_with(head)) return true;
  const fleet::ReplicaFrame sent =
      fleet::DecodeReplicaFrame(from, to, frame.SliceOf(frame.view().substr(head.size()))).value();
  const replica::PeerMessage message = replica::DecodePeerMessage(sent.group, sent.inner).value();
  Of(sent.group).OnSent(sent.from, sent.to, replica::EncodePeerMessage(coord::kSystemGroup, message));
  return true;
}

void SpaceMonitors::OnBegins(GroupId group, ReplicaId replica) {
  if (!spaces_.at(group).ended.contains(replica)) return;
  Of(group).Report("placement", "copy " + std::to_string(replica.value) + " begins again, without what it has promised");
}

void SpaceMonitors::OnEnded(GroupId group, ReplicaId replica) {
  Watched& space = spaces_.at(group);
  space.ended.insert(replica);
  if (!space.serves() || !consensus::IsVoter(space.monitor->members(), replica)) return;
  space.monitor->Report("placement", "copy " + std::to_string(replica.value) + " is dropped while it votes");
}

}  // namespace quorate::sim
