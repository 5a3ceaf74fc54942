#include "host/quorum_guards.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "coord/cluster/members.h"
#include "coord/errors.h"
#include "coord/space/space_table.h"

namespace quorate::host {
namespace {

// A member's replicas are lost with it, and a space can replace a replica only while a majority of them remains. A
// running member can be drained first, so for that member only the replicas that are up count.
Status CheckSpacesKeepQuorum(ReplicaId leaving, const std::vector<coord::MemberInfo>& members,
                             const coord::SpaceTable& table, const Reachability& view) {
  const bool is_dead = view.IsDead(leaving);
  const auto loses_quorum = [&](const std::vector<ReplicaId>& replicas) {
    const auto remaining = std::ranges::count_if(members, [&](const auto& m) {
      return m.id != leaving && coord::ReplicaOnNode(m.id, replicas) && (is_dead || view.IsUp(m.id));
    });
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

std::vector<ReplicaId> VotersWithout(ReplicaId leaving, const std::vector<coord::MemberInfo>& members) {
  std::vector<ReplicaId> voters;
  for (const coord::MemberInfo& member : members) {
    if (!member.learner && member.id != leaving) voters.push_back(member.id);
  }
  return voters;
}

// If no voter would remain, apply gives the better reason.
Status CheckWorkingMajority(const std::vector<ReplicaId>& voters, const Reachability& view) {
  return voters.empty() || view.HasWorkingMajority(voters) ? Status::Ok() : coord::errors::UnhealthyCluster();
}

}  // namespace

QuorumGuards::QuorumGuards(const replica::Group& group, const coord::Machine& machine, const HostHooks& hooks,
                           std::function<std::set<ReplicaId>()> caught_up)
    : group_(group), machine_(machine), hooks_(hooks), caught_up_(std::move(caught_up)) {}

Status QuorumGuards::CheckLevelRaise(const coord::CommandBody& body) const {
  const auto* raise = std::get_if<coord::RaiseFeatureLevel>(&body);
  return raise != nullptr && validate_raise_ ? validate_raise_(raise->level) : Status::Ok();
}

bool QuorumGuards::ShouldWait(const coord::CommandBody& body, Requester requester, std::uint64_t mark) const {
  const Reachability heard = Reachability::Since(peers(), mark);
  const Reachability best_case = Reachability::BestCase(peers());
  if (!CheckVoters(body, requester, heard).ok()) return CheckVoters(body, requester, best_case).ok();
  return !CheckSpaces(body, heard).ok() && CheckSpaces(body, best_case).ok();
}

Status QuorumGuards::CheckMemberChange(const coord::CommandBody& body, Requester requester, std::uint64_t mark) const {
  const Reachability heard = Reachability::Since(peers(), mark);
  RETURN_IF_ERROR(CheckVoters(body, requester, heard));

  if (const auto* remove = std::get_if<coord::RemoveMember>(&body))
    RETURN_IF_ERROR(hooks_.before_remove_member(remove->id));
  RETURN_IF_ERROR(CheckSpaces(body, heard));

  const bool adds =
      std::holds_alternative<coord::AddMember>(body) || std::holds_alternative<coord::ReplaceMember>(body);
  return adds ? hooks_.before_add_member() : Status::Ok();
}

// The replacement of a dead member is not checked, because it is how a node with a lost disk returns.
Status QuorumGuards::CheckSpaces(const coord::CommandBody& body, const Reachability& view) const {
  ReplicaId leaving;
  if (const auto* remove = std::get_if<coord::RemoveMember>(&body)) leaving = remove->id;
  if (const auto* replace = std::get_if<coord::ReplaceMember>(&body);
      replace != nullptr && !view.IsDead(replace->old_id))
    leaving = replace->old_id;
  return leaving ? CheckSpacesKeepQuorum(leaving, machine_.members(), machine_.spaces(), view) : Status::Ok();
}

Status QuorumGuards::CheckVoters(const coord::CommandBody& body, Requester requester, const Reachability& view) const {
  const std::vector<coord::MemberInfo> members = machine_.members();
  if (const auto* add = std::get_if<coord::AddMember>(&body)) {
    if (!add->learner && !coord::EnoughStarted(members, 1, 0, ReplicaId())) return coord::errors::NotEnoughStarted();
    return CanAdd(members, requester, view);
  }
  if (const auto* replace = std::get_if<coord::ReplaceMember>(&body)) return CanReplace(members, replace->old_id, view);
  if (const auto* remove = std::get_if<coord::RemoveMember>(&body)) return CanRemove(members, remove->id, view);
  if (const auto* promote = std::get_if<coord::PromoteMember>(&body)) return CanPromote(members, promote->id, view);
  return Status::Ok();
}

Status QuorumGuards::CanAdd(const Members& members, Requester requester, const Reachability& view) const {
  if (!hooks_.strict_reconfig_check) return Status::Ok();

  // A newcomer votes only once it has caught up, so it needs no spare voter.
  const std::vector<ReplicaId> voters = VotersWithout(ReplicaId(), members);
  if (requester == Requester::kServer) return CheckWorkingMajority(voters, view);

  // As in etcd, the reachable voters must be a majority even if the new member votes and never starts. A lone voter
  // could never meet that rule, so it is also enough that all voters are reachable.
  const auto up = std::ranges::count_if(voters, [&view](ReplicaId voter) { return view.IsUp(voter); });
  const bool has_spare_voter = up == std::ssize(voters) || 2 * up > std::ssize(voters) + 1;
  return has_spare_voter ? Status::Ok() : coord::errors::UnhealthyCluster();
}

Status QuorumGuards::CanReplace(const Members& members, ReplicaId leaving, const Reachability& view) const {
  // If there is no leader, a working majority is about to elect one.
  if (view.IsDead(leaving) && group_.leadership().leader) return Status::Ok();
  return CheckWorkingMajority(VotersWithout(leaving, members), view);
}

// A dead voter is not part of the working quorum, so its removal is safe.
Status QuorumGuards::CanRemove(const Members& members, ReplicaId leaving, const Reachability& view) const {
  const auto found = std::find_if(members.begin(), members.end(), [&](const auto& m) { return m.id == leaving; });
  if (found == members.end() || found->learner) return Status::Ok();
  if (!coord::EnoughStarted(members, 0, 0, leaving)) return coord::errors::NotEnoughStarted();
  return view.IsDead(leaving) ? Status::Ok() : CheckWorkingMajority(VotersWithout(leaving, members), view);
}

// Only the leader knows whether the learner has caught up. Other members only require that it is reachable. That is
// safe, because consensus waits for the learner in any case.
Status QuorumGuards::CanPromote(const Members& members, ReplicaId learner, const Reachability& view) const {
  const auto found = std::find_if(members.begin(), members.end(), [&](const auto& m) { return m.id == learner; });
  if (found == members.end() || !found->learner) return Status::Ok();
  if (coord::NeverVotes(machine_.spaces().policy().RoleOf(found->name, /*is_learner=*/true))) {
    return Status::FailedPrecondition("quorate: " + found->name +
                                      " is a read replica or a standby, and never votes. To change that, run: quorate "
                                      "space node NAME --role regular");
  }
  const bool is_leader = group_.leadership().role == consensus::Role::kLeader;
  const bool ready = view.IsUp(learner) && (!is_leader || caught_up_().contains(learner));
  if (!ready) return coord::errors::LearnerNotReady();

  std::vector<ReplicaId> voters = VotersWithout(ReplicaId(), members);
  voters.push_back(learner);
  return CheckWorkingMajority(voters, view);
}

}  // namespace quorate::host
