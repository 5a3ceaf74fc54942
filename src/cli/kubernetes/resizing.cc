#include "cli/kubernetes/resizing.h"

#include <algorithm>

namespace quorate::cli::kubernetes {
namespace {

bool CanSpare(const MembershipState& state, ReplicaId member) {
  std::set<ReplicaId> rest = state.voters;
  rest.erase(member);
  const auto reachable_count = std::ranges::count_if(rest, [&](ReplicaId id) { return state.reached.contains(id); });
  return 2 * reachable_count > std::ssize(rest);
}

}  // namespace

bool MembershipState::Settled() const {
  return !changing && std::ranges::all_of(voters, [this](ReplicaId id) { return members.contains(id); });
}

std::vector<MemberChange> PossibleChanges(const MembershipState& state, const PodNames& names, int replicas,
                                          const std::map<int, ReplicaId>& pods) {
  std::vector<MemberChange> changes;
  if (replicas <= 0 || !state.Settled()) return changes;
  std::map<int, ReplicaId, std::greater<>> places;
  for (const auto& [id, peer] : state.members) {
    if (const std::optional<int> ordinal = names.OrdinalAt(peer)) places[*ordinal] = id;
  }
  for (const auto& [ordinal, id] : pods) {
    if (ordinal >= replicas || state.members.contains(id) || state.removed.contains(id)) continue;
    const ReplicaId before = places.contains(ordinal) ? places.at(ordinal) : ReplicaId();
    // Who answers has its data, whatever its pod once wrote.
    if (!state.reached.contains(before) && CanSpare(state, before)) changes.push_back({ordinal, before, id});
  }
  for (const bool reached : {false, true}) {
    for (const auto& [ordinal, id] : places) {
      if (ordinal < replicas || state.reached.contains(id) != reached) continue;
      if (CanSpare(state, id)) changes.push_back({ordinal, id, ReplicaId()});
    }
  }
  return changes;
}

}  // namespace quorate::cli::kubernetes
