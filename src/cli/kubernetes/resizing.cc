#include "cli/kubernetes/resizing.h"

#include <algorithm>

namespace quorate::cli::kubernetes {
namespace {

bool CanSpare(const Standing& standing, ReplicaId member) {
  std::set<ReplicaId> rest = standing.voters;
  rest.erase(member);
  const auto answer = std::ranges::count_if(rest, [&](ReplicaId id) { return standing.reached.contains(id); });
  return 2 * answer > std::ssize(rest);
}

}  // namespace

bool Standing::Settled() const {
  return !changing && std::ranges::all_of(voters, [this](ReplicaId id) { return members.contains(id); });
}

std::vector<MemberChange> PossibleChanges(const Standing& standing, const PodNames& names, int replicas,
                                          const std::map<int, ReplicaId>& pods) {
  std::vector<MemberChange> changes;
  if (replicas <= 0 || !standing.Settled()) return changes;
  std::map<int, ReplicaId, std::greater<>> places;
  for (const auto& [id, peer] : standing.members) {
    if (const std::optional<int> ordinal = names.OrdinalAt(peer)) places[*ordinal] = id;
  }
  for (const auto& [ordinal, id] : pods) {
    if (ordinal >= replicas || standing.members.contains(id) || standing.removed.contains(id)) continue;
    const ReplicaId before = places.contains(ordinal) ? places.at(ordinal) : ReplicaId();
    // Who answers has its data, whatever its pod once wrote.
    if (!standing.reached.contains(before) && CanSpare(standing, before)) changes.push_back({ordinal, before, id});
  }
  for (const bool reached : {false, true}) {
    for (const auto& [ordinal, id] : places) {
      if (ordinal < replicas || standing.reached.contains(id) != reached) continue;
      if (CanSpare(standing, id)) changes.push_back({ordinal, id, ReplicaId()});
    }
  }
  return changes;
}

}  // namespace quorate::cli::kubernetes
