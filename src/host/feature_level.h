// FeatureLevelRaiser: on the leader, raises the cluster's feature level when every member understands a higher one, and
// enters the first members into an empty member table. What a member's build understands, its handshake says.
//
// A rise ends the way back to the former build. So a cluster with data waits for HostOptions::feature_level_delay_ns,
// or for a person. Every member counts that time, for it may lead next; one that restarts counts anew.
//
// Made by GroupHost and ticked by it. Thread rule: the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "host/group_backend.h"
#include "host/options.h"

namespace quorate::host {

class FeatureLevelRaiser {
 public:
  // Of all members of the group.
  struct MemberSupport {
    std::uint32_t level = 0;  // the highest that they understand; 0 while that of one is not known
    bool all_linked = true;   // one that is away may be about to start with an older build
  };
  FeatureLevelRaiser(const HostOptions& options, GroupBackend& backend, const env::Clock& clock,
                     std::function<MemberSupport()> get_support);
  void Tick();

  // Whether a person may have it rise to `level` now.
  Status ValidateRaise(std::uint32_t level) const;
  std::uint32_t max_level() const { return max_level_; }  // the highest that this member goes to
  std::optional<std::uint64_t> TimeUntilRaiseNs() const;  // nothing: no rise waits

 private:
  bool NeedsDowngradeWindow() const;
  bool HasDelayElapsed(std::uint32_t level);

  const ReplicaId self_;
  const std::vector<coord::InitialMember> initial_members_;
  const std::uint32_t max_level_;
  const std::uint64_t delay_ns_;
  GroupBackend& backend_;
  const env::Clock& clock_;
  const std::function<MemberSupport()> get_support_;
  bool restored_ = false;            // its table was empty, and it has yet to reach the level of all its members
  std::uint32_t pending_level_ = 0;  // the level whose time runs; 0 = none
  std::uint64_t due_ns_ = 0;
  bool raising_ = false;
  std::shared_ptr<const bool> alive_;
};

}  // namespace quorate::host
