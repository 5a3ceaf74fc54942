#include "host/quorum_guards.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "coord/cluster/members.h"
#include "coord/errors.h"
#include "coord/space/space_table.h"

namespace quorate::host {
namespace {

// A member's replicas are lost with it, and a space can replace a replica only while a majority of them remains.
Status CheckSpacesKeepQuorum(ReplicaId leaving, const std::vector<coord::MemberInfo>& members,
                             const coord::SpaceTable& table) {
  const auto loses_quorum = [&](const std::vector<ReplicaId>& replicas) {
    const auto remaining = std::ranges::count_if(
        members, [&](const auto& m) { return m.id != leaving && coord::ReplicaOnNode(m.id, replicas); });
    return coord::ReplicaOnNode(leaving, replicas) && 2 * remaining <= std::ssize(replicas);
  };
  const auto needs_member = [&](const coord::Space& space) {
    // The former target of a move may vote although the space's leader has not reported it.
    const bool may_vote = coord::ReplicaOnNode(leaving, space.leaving) && !coord::ReplicaOnNode(leaving, space.voters);
    if (may_vote && std::min(space.voters.size(), space.desired.size()) < 3) return true;
    return loses_quorum(space.voters) || loses_quorum(space.desired);
  };
  for (const auto& [group, space] : table.all()) {
    if (space.phase != coord::Space::Phase::kServing || !needs_member(space)) continue;
    return Status::FailedPrecondition(
        "quorate: space " + space.name +
        " has no majority without this member: let its moves end, or empty the member "
        "while it runs (quorate space node NAME --drain). If it is lost: quorate space recover, or delete --force");
  }
  return Status::Ok();
}

}  // namespace

QuorumGuards::QuorumGuards(ReplicaId self, const replica::Group& group, const coord::Machine& machine,
                           const HostHooks& hooks, std::function<std::set<ReplicaId>()> caught_up)
    : self_(self), group_(group), machine_(machine), hooks_(hooks), caught_up_(std::move(caught_up)) {}

Status QuorumGuards::Check(const coord::CommandBody& body) const {
  const auto* raise = std::get_if<coord::RaiseFeatureLevel>(&body);
  if (raise != nullptr && validate_raise_) return validate_raise_(raise->level);
  if (!coord::NeedsMembers(body)) return Status::Ok();  // The fast path for ordinary writes.
  const std::vector<coord::MemberInfo> members = machine_.members();
  if (const auto* add = std::get_if<coord::AddMember>(&body)) {
    if (!add->learner && !coord::EnoughStarted(members, 1, 0, ReplicaId())) return coord::errors::NotEnoughStarted();
    return CanAdd(members, ReplicaId());
  }
  if (const auto* replace = std::get_if<coord::ReplaceMember>(&body)) {
    const bool is_running = replace->old_id == self_ || hooks_.linked_members().contains(replace->old_id);
    if (is_running) RETURN_IF_ERROR(CheckSpacesKeepQuorum(replace->old_id, members, machine_.spaces()));
    return CanAdd(members, replace->old_id);
  }
  if (const auto* remove = std::get_if<coord::RemoveMember>(&body)) {
    RETURN_IF_ERROR(CanRemove(members, remove->id));
    RETURN_IF_ERROR(hooks_.before_remove_member(remove->id));
    return CheckSpacesKeepQuorum(remove->id, members, machine_.spaces());
  }
  if (const auto* promote = std::get_if<coord::PromoteMember>(&body)) return CanPromote(members, promote->id);
  return Status::Ok();
}

// As in etcd, the reachable voters must be a majority even if the new member votes and never starts. A lone voter could
// never meet that rule, so it is also enough that all voters are reachable. `leaving` does not count as a voter.
Status QuorumGuards::CanAdd(const Members& members, ReplicaId leaving) const {
  RETURN_IF_ERROR(hooks_.before_add_member());
  if (!hooks_.strict_reconfig_check && !leaving) return Status::Ok();
  const std::set<ReplicaId> linked = hooks_.linked_members();
  std::size_t voters = 0;
  std::size_t active = 0;
  for (const coord::MemberInfo& member : members) {
    if (member.learner || member.id == leaving) continue;
    ++voters;
    if (member.id == self_ || linked.contains(member.id)) ++active;
  }
  return active == voters || 2 * active > voters + 1 ? Status::Ok() : coord::errors::UnhealthyCluster();
}

// An unreachable voter is not part of the working quorum, so its removal is safe. A reachable voter may be removed only
// if the other reachable voters still form a quorum.
Status QuorumGuards::CanRemove(const Members& members, ReplicaId leaving) const {
  const auto found = std::find_if(members.begin(), members.end(), [&](const auto& m) { return m.id == leaving; });
  if (found == members.end() || found->learner) return Status::Ok();
  if (!coord::EnoughStarted(members, 0, 0, leaving)) return coord::errors::NotEnoughStarted();
  const std::set<ReplicaId> linked = hooks_.linked_members();
  if (leaving != self_ && !linked.contains(leaving)) return Status::Ok();
  std::size_t voters = 0;
  std::size_t active = 0;
  for (const coord::MemberInfo& member : members) {
    if (member.learner) continue;
    ++voters;
    if (member.id == self_ || linked.contains(member.id)) ++active;
  }
  return active - 1 < 1 + (voters - 1) / 2 ? coord::errors::UnhealthyCluster() : Status::Ok();
}

// Only the leader knows whether the learner has caught up. Other members only require that it is reachable. That is
// safe, because consensus waits for the learner in any case.
Status QuorumGuards::CanPromote(const Members& members, ReplicaId learner) const {
  const auto found = std::find_if(members.begin(), members.end(), [&](const auto& m) { return m.id == learner; });
  if (found == members.end() || !found->learner) return Status::Ok();
  if (coord::NeverVotes(machine_.spaces().policy().RoleOf(found->name, /*is_learner=*/true))) {
    return Status::FailedPrecondition("quorate: " + found->name +
                                      " is a read replica or a standby, and never votes. To change that, run: quorate "
                                      "space node NAME --role regular");
  }
  const bool is_leader = group_.leadership().role == consensus::Role::kLeader;
  const bool ready = is_leader ? caught_up_().contains(learner) : hooks_.linked_members().contains(learner);
  return ready ? Status::Ok() : coord::errors::LearnerNotReady();
}

}  // namespace quorate::host
