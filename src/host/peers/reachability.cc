#include "host/peers/reachability.h"

#include <algorithm>

#include "base/bug.h"
#include "consensus/quorum.h"

namespace quorate::host {

bool Reachability::IsUp(ReplicaId node) const {
  if (table_.IsSelf(node)) return true;
  if (evidence_ == Evidence::kBestCase) return table_.IsLinked(node);
  return table_.IsReachable(node) && (evidence_ == Evidence::kCurrent || table_.Find(node)->heard_mark >= mark_);
}

bool Reachability::IsDead(ReplicaId node) const {
  if (table_.IsSelf(node) || table_.IsReachable(node)) return false;
  if (evidence_ == Evidence::kBestCase) return true;  // The peers may be about to report the same.
  return std::ranges::none_of(table_.all(), [&](const auto& row) {
    return table_.IsReachable(row.first) && row.second.reach && row.second.reach->contains(node);
  });
}

bool Reachability::Hears(ReplicaId listener, ReplicaId speaker) const {
  if (table_.IsSelf(listener) || evidence_ == Evidence::kBestCase) return IsUp(speaker);
  const PeerTable::Peer& peer = *table_.Find(listener);
  return peer.reach ? peer.reach->contains(speaker) : IsUp(speaker);
}

bool Reachability::AreConnected(ReplicaId a, ReplicaId b) const {
  if (!IsUp(a)) return false;
  if (coord::IsSameNode(a, b)) return true;
  if (!Hears(a, b)) return false;
  // This node cannot learn whom `b` hears unless it hears `b` itself.
  return IsUp(b) ? Hears(b, a) : evidence_ == Evidence::kCurrent;
}

bool Reachability::ReachesMajority(ReplicaId voter, const Voters& voters) const {
  const auto connected = std::ranges::count_if(voters, [&](ReplicaId other) { return AreConnected(voter, other); });
  return 2 * connected > std::ssize(voters);
}

bool Reachability::HasWorkingMajority(const Voters& voters) const {
  return std::ranges::any_of(voters, [&](ReplicaId voter) { return ReachesMajority(voter, voters); });
}

bool Reachability::ReachesAllThatThisNodeDoes(ReplicaId voter, const Voters& voters) const {
  if (QUORATE_BUG(spaces_leader_moves_to_cut_off_node)) return true;
  return std::ranges::all_of(
      voters, [&](ReplicaId other) { return !AreConnected(table_.self(), other) || AreConnected(voter, other); });
}

replica::LeaderFitness Reachability::FitnessToLead(ReplicaId voter, const Voters& voters) const {
  using replica::LeaderFitness;
  if (QUORATE_BUG(spaces_leader_moves_to_cut_off_node)) return LeaderFitness::kFit;
  if (!AreConnected(table_.self(), voter) || !ReachesMajority(voter, voters)) return LeaderFitness::kUnfit;
  if (table_.CapacityOf(voter).lacks_memory) return LeaderFitness::kLacksMemory;

  const auto others = std::ranges::count_if(
      voters, [&](ReplicaId other) { return !table_.IsSelf(other) && AreConnected(voter, other); });
  return 2 * others > std::ssize(voters) ? LeaderFitness::kFit : LeaderFitness::kNeedsThisNode;
}

bool Reachability::MayTransferTo(ReplicaId voter, const Voters& voters) const {
  const replica::LeaderFitness fitness = FitnessToLead(voter, voters);
  if (fitness == replica::LeaderFitness::kLacksMemory) return table_.CapacityOf(table_.self()).lacks_memory;
  return fitness != replica::LeaderFitness::kUnfit;
}

bool Reachability::PeerMayReachQuorum(const consensus::Membership& members) const {
  const auto may_reach_quorum = [&](ReplicaId voter) {
    if (!table_.IsReachable(voter)) return false;
    const PeerTable::Peer& peer = *table_.Find(voter);
    const auto heard = [&](ReplicaId other) { return other == voter || peer.reach->contains(other) ? 1 : 0; };
    return !peer.reach || consensus::Agreed<int>(members, heard) != 0;
  };
  return std::ranges::any_of(members.voters, may_reach_quorum) ||
         std::ranges::any_of(members.outgoing, may_reach_quorum);
}

}  // namespace quorate::host
