// QuorumGuards: what etcd checks before a change of members is proposed, by the member that was asked: whether enough
// of the others can be reached for it. Apply has the rest (coord/cluster/members.h).
//
// Asked by GroupBackend. Thread rule: the group's executor thread.
#pragma once

#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "coord/command.h"
#include "coord/machine.h"
#include "host/options.h"
#include "replica/group.h"

namespace quorate::host {

class QuorumGuards {
 public:
  // `caught_up`: the learners that could vote; asked on the leader only.
  QuorumGuards(ReplicaId self, const replica::Group& group, const coord::Machine& machine, const HostHooks& hooks,
               std::function<std::set<ReplicaId>()> caught_up);

  // For a rise of the feature level that names no members, as a person's does.
  void SetLevelRaiseValidator(std::function<Status(std::uint32_t level)> validator) {
    validate_raise_ = std::move(validator);
  }

  std::set<ReplicaId> LinkedMembers() const { return hooks_.linked_members(); }

  // Ok for every other command that changes no members.
  Status Check(const coord::CommandBody& body) const;

 private:
  using Members = std::vector<coord::MemberInfo>;
  Status CanAdd(const Members& members, ReplicaId leaving) const;
  Status CanRemove(const Members& members, ReplicaId leaving) const;
  Status CanPromote(const Members& members, ReplicaId learner) const;

  const ReplicaId self_;
  const replica::Group& group_;
  const coord::Machine& machine_;
  const HostHooks& hooks_;
  const std::function<std::set<ReplicaId>()> caught_up_;
  std::function<Status(std::uint32_t)> validate_raise_;
};

}  // namespace quorate::host
