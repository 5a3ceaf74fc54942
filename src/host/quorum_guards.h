// QuorumGuards checks a membership change before this member proposes it. As in etcd, it refuses the change if too few
// members are reachable. It also refuses to remove a member that a space needs for its quorum. The checks that depend
// only on replicated state run during apply (coord/cluster/members.h).
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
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
  // `caught_up` returns the members that have caught up with the leader. It is called only on the leader.
  QuorumGuards(ReplicaId self, const replica::Group& group, const coord::Machine& machine, const HostHooks& hooks,
               std::function<std::set<ReplicaId>()> caught_up);

  // Sets the check for an operator's request to raise the feature level. Such a request lists no members.
  void SetLevelRaiseValidator(std::function<Status(std::uint32_t level)> validator) {
    validate_raise_ = std::move(validator);
  }

  std::set<ReplicaId> LinkedMembers() const { return hooks_.linked_members(); }

  // Returns OK if `body` may be proposed. Commands that change neither the members nor the feature level always pass.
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
