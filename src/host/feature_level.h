// FeatureLevelRaiser runs on the leader of the system group and raises the cluster's feature level once every member
// supports a higher one. Each member reports the level that its build supports in the peer handshake. The first level
// of a cluster comes from GroupInitializer.
//
// After a raise, members can no longer be downgraded to the previous build. So a cluster with data first waits for
// HostOptions::feature_level_delay_ns, unless an operator raises the level sooner. Every member runs this timer,
// because it may become the next leader. A restart resets the member's timer.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/lifetime_guard.h"
#include "host/group_backend.h"
#include "host/options.h"

namespace quorate::host {

class FeatureLevelRaiser {
 public:
  struct MemberSupport {
    std::uint32_t level = 0;  // The highest level that all members support. Zero if any member's is unknown.
    bool all_linked = true;   // An unreachable member may be about to restart with an older build.
  };
  FeatureLevelRaiser(const HostOptions& options, GroupBackend& backend, const env::Clock& clock,
                     std::function<MemberSupport()> get_support);
  void Tick();

  // Returns OK if an operator may raise the cluster to `level` now.
  Status ValidateRaise(std::uint32_t level) const;
  std::uint32_t max_level() const { return max_level_; }  // This member never proposes a higher level.
  std::optional<std::uint64_t> TimeUntilRaiseNs() const;  // Empty if no raise is pending.

 private:
  bool NeedsDowngradeWindow() const;
  bool HasDelayElapsed(std::uint32_t level);

  const ReplicaId self_;
  const std::uint32_t max_level_;
  const std::uint64_t delay_ns_;
  GroupBackend& backend_;
  const env::Clock& clock_;
  const std::function<MemberSupport()> get_support_;
  std::uint32_t pending_level_ = 0;  // The level whose delay is running. Zero means none.
  std::uint64_t due_ns_ = 0;
  bool raising_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::host
