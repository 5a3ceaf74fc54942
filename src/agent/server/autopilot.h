// Autopilot makes the membership changes that Consul makes automatically. On the leader, it adds each server that asks
// to join. The peer port has authenticated that server. On any member, it removes the member itself when it leaves.
//
// A newcomer replaces the member that has its name or address, if that member has no link. Dead servers must not
// pile up in the quorum, so a newcomer also replaces a member that has been unreachable for member_timeout. Such a
// member is removed without a replacement if bootstrap_expect members, and at least three, remain. A removed server
// that returns joins again as a newcomer.
//
// It runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/ids.h"
#include "coord/command.h"
#include "env/clock.h"
#include "env/random.h"
#include "host/group_host.h"
#include "node/config/config.h"
#include "node/membership/join.h"

namespace quorate::cli::consul {

class Autopilot {
 public:
  Autopilot(const server::ServeConfig& config, std::size_t bootstrap_expect, const env::Clock& clock,
            env::Random& random);

  void Tick(host::GroupHost& host);  // Call about every 100 ms.
  void Admit(host::GroupHost& host, const server::JoinRequest& request);
  // Tries to remove this member, after which the node stops. Calls `give_up` if this is the last member, or if it has
  // not been removed in time. The member then keeps its place and its data.
  void Leave(std::function<void()> give_up);
  bool leaving() const { return leave_deadline_ns_ != 0; }

 private:
  std::optional<server::Member> FindDeadMember(host::GroupHost& host) const;
  void ContinueLeaving(host::GroupHost& host);
  void ProposeChange(host::GroupHost& host, coord::CommandBody change, const std::string& description);
  void WarnOnce(const std::string& message);

  const server::ServeConfig& config_;
  const std::size_t members_min_;
  const env::Clock& clock_;
  env::Random& random_;
  std::uint64_t leaderless_ns_ = clock_.MonotonicNs();  // When this member last knew no leader.
  std::uint64_t next_proposal_ns_ = 0;  // A node that restarts drops its callbacks, so a flag might never be cleared.
  std::uint64_t leave_deadline_ns_ = 0;
  std::function<void()> give_up_;
  std::string last_warning_;
};

}  // namespace quorate::cli::consul
