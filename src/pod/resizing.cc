#include "pod/resizing.h"

#include <algorithm>

namespace quorate::cli::kubernetes {
namespace {

bool KeepsQuorumWithout(const MembershipState& state, ReplicaId member) {
  std::set<ReplicaId> remaining = state.voters;
  remaining.erase(member);
  const auto reachable_count =
      std::ranges::count_if(remaining, [&](ReplicaId id) { return state.reachable.contains(id); });
  return 2 * reachable_count > std::ssize(remaining);
}

}  // namespace

bool MembershipState::IsStable() const {
  return !in_joint_config && std::ranges::all_of(voters, [this](ReplicaId id) { return members.contains(id); });
}

std::vector<MemberChange> SafeMemberChanges(const MembershipState& state, const PodNames& names, int replicas,
                                            const std::map<int, ReplicaId>& pods) {
  std::vector<MemberChange> changes;
  if (replicas <= 0 || !state.IsStable()) return changes;
  std::map<int, ReplicaId, std::greater<>> member_by_ordinal;
  for (const auto& [id, peer] : state.members) {
    if (const std::optional<int> ordinal = names.OrdinalOfAddress(peer)) member_by_ordinal[*ordinal] = id;
  }
  for (const auto& [ordinal, id] : pods) {
    if (ordinal >= replicas || state.members.contains(id) || state.removed.contains(id)) continue;
    const ReplicaId old_member = member_by_ordinal.contains(ordinal) ? member_by_ordinal.at(ordinal) : ReplicaId();
    // A reachable member still has its data, whatever id its pod once requested.
    if (!state.reachable.contains(old_member) && KeepsQuorumWithout(state, old_member))
      changes.push_back({ordinal, old_member, id});
  }
  for (const bool reachable : {false, true}) {
    for (const auto& [ordinal, id] : member_by_ordinal) {
      if (ordinal < replicas || state.reachable.contains(id) != reachable) continue;
      if (KeepsQuorumWithout(state, id)) changes.push_back({ordinal, id, ReplicaId()});
    }
  }
  return changes;
}

}  // namespace quorate::cli::kubernetes
