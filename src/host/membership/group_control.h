// GroupControl: MembershipControl over a replica::Group.
//
// Made by GroupHost. Thread rule: the group's executor thread.
#pragma once

#include <functional>
#include <set>

#include "host/membership/reconfiguration.h"
#include "host/peers/peer_table.h"
#include "replica/group.h"

namespace quorate::members {

class GroupControl final : public MembershipControl {
 public:
  GroupControl(replica::Group& group, const host::PeerTable& peers) : group_(group), peers_(peers) {}

  bool leads() const override;
  const consensus::Membership& membership() const override { return group_.membership(); }
  std::set<ReplicaId> CaughtUp() const override;
  bool HasWorkingMajority(const std::vector<ReplicaId>& voters) const override;
  bool MayLead(ReplicaId voter, const std::vector<ReplicaId>& voters) const override;
  void Change(consensus::Membership target, std::function<void()> done) override;
  void TransferLeadership(ReplicaId to) override;

 private:
  replica::Group& group_;
  const host::PeerTable& peers_;
};

}  // namespace quorate::members
