// GroupControl: MembershipControl over a replica::Group.
//
// Made by GroupHost. Thread rule: the group's executor thread.
#pragma once

#include <functional>
#include <set>

#include "host/membership/reconfiguration.h"
#include "replica/group.h"

namespace quorate::members {

class GroupControl final : public MembershipControl {
 public:
  explicit GroupControl(replica::Group& group) : group_(group) {}

  bool leads() const override;
  const consensus::Membership& membership() const override { return group_.membership(); }
  std::set<ReplicaId> CaughtUp() const override;
  void Change(consensus::Membership target, std::function<void()> done) override;
  void TransferLeadership(ReplicaId to) override;

 private:
  replica::Group& group_;
};

}  // namespace quorate::members
