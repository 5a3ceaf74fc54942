// SiteSeeder enters this node's --zone and --role into the cluster's table, unless the table has an entry already. The
// table is what counts, so an operator can change either without a restart. If the table and the flags differ, the
// seeder logs a warning.
//
// Runs on the main thread.
#pragma once

#include <cstdint>

#include "base/lifetime_guard.h"
#include "node/config/config.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class SiteSeeder {
 public:
  SiteSeeder(const ServeConfig& config, spaces::SpaceManager& manager) : config_(config), manager_(manager) {}

  void Tick();  // Call about every 100 ms.

 private:
  // Adds one missing entry to `policy`. Returns false if none is missing.
  bool AddEntry(const spaces::Nodes& nodes, coord::PlacementPolicy* policy) const;
  void OnProposed(const Status& status);
  void WarnAboutDifferences(const spaces::NodeInfo& self) const;

  const ServeConfig& config_;
  spaces::SpaceManager& manager_;
  bool finished_ = config_.zone.empty() && config_.role == coord::NodeRole::kRegular;
  std::uint64_t next_attempt_ns_ = 0;
  int failures_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
