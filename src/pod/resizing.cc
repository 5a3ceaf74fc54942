#include "pod/resizing.h"

#include <algorithm>

namespace quorate::cli::kubernetes {

bool MembershipState::IsStable() const {
  return !in_joint_config && std::ranges::all_of(voters, [this](ReplicaId id) { return members.contains(id); });
}

std::vector<MemberChange> DueMemberChanges(const MembershipState& state, const PodNames& names, int replicas,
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
    // A connected member still has its data, whatever id its pod once requested.
    if (!state.connected.contains(old_member)) changes.push_back({ordinal, old_member, id});
  }
  for (const bool connected : {false, true}) {
    for (const auto& [ordinal, id] : member_by_ordinal) {
      if (ordinal < replicas || state.connected.contains(id) != connected) continue;
      // The last voter stays until a new member has caught up, because it has the only data.
      if (state.voters != std::set{id}) changes.push_back({ordinal, id, ReplicaId()});
    }
  }
  return changes;
}

}  // namespace quorate::cli::kubernetes
