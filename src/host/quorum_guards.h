// QuorumGuards checks a membership change before this member proposes it. It refuses the change if the voters would be
// left without a working majority (host/peers/reachability.h). The removal or replacement of a dead member is never
// refused for that reason. It also refuses to remove a member that a space needs for its quorum. The checks that depend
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
#include "host/peers/reachability.h"
#include "replica/group.h"

namespace quorate::host {

// The origin of a change. Only a client's additions are subject to etcd's stricter rule.
enum class Requester : std::uint8_t { kClient, kServer };

class QuorumGuards {
 public:
  // `caught_up` returns the members that have caught up with the leader. It is called only on the leader.
  QuorumGuards(const replica::Group& group, const coord::Machine& machine, const HostHooks& hooks,
               std::function<std::set<ReplicaId>()> caught_up);

  // Sets the check for an operator's request to raise the feature level. Such a request lists no members.
  void SetLevelRaiseValidator(std::function<Status(std::uint32_t level)> validator) {
    validate_raise_ = std::move(validator);
  }

  PeerTable& peers() const { return *hooks_.peers; }

  // Returns OK unless `body` is a raise of the feature level that must not be proposed.
  Status CheckLevelRaise(const coord::CommandBody& body) const;
  // Returns true if the change is refused now, but may pass when more peers have been heard since `mark`
  // (PeerTable::NewMark). It has no side effects.
  bool ShouldWait(const coord::CommandBody& body, Requester requester, std::uint64_t mark) const;
  // Returns OK if the change may be proposed. Call it once for each request, because it runs the hooks
  // `before_add_member` and `before_remove_member`.
  Status CheckMemberChange(const coord::CommandBody& body, Requester requester, std::uint64_t mark) const;

 private:
  using Members = std::vector<coord::MemberInfo>;
  Status CheckVoters(const coord::CommandBody& body, Requester requester, const Reachability& view) const;
  Status CheckSpaces(const coord::CommandBody& body, const Reachability& view) const;
  Status CanAdd(const Members& members, Requester requester, const Reachability& view) const;
  Status CanReplace(const Members& members, ReplicaId leaving, const Reachability& view) const;
  Status CanRemove(const Members& members, ReplicaId leaving, const Reachability& view) const;
  Status CanPromote(const Members& members, ReplicaId learner, const Reachability& view) const;

  const replica::Group& group_;
  const coord::Machine& machine_;
  const HostHooks& hooks_;
  const std::function<std::set<ReplicaId>()> caught_up_;
  std::function<Status(std::uint32_t)> validate_raise_;
};

}  // namespace quorate::host
