// SiteWorkload spreads the cluster over sites. The first members are in the zones a and b by turns, and the last of
// them is a tie-breaker. A read replica and a standby join in a fourth zone. While faults strike, the spaces' leader
// zones change at random, BoundedReads reads on all members, and PromotionDrill promotes copies of the standby.
//
// After the cluster has healed, it checks that no space is led by a voter that ranks worse than another (`placement`).
//
// It does nothing if the scenario has no sites. Not thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "sim/faults/scenario.h"
#include "sim/workloads/sites/bounded_reads.h"
#include "sim/workloads/sites/promotion_drill.h"

namespace quorate::sim {

class SiteWorkload {
 public:
  SiteWorkload(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);

  void Start();  // Runs the simulation until the read replica and the standby have joined.
  void Stop();
  bool AwaitLeaders();  // Returns false after a violation.
  // Takes the tie-breaker's role away, stops zone b until its replicas are replaced, and starts it again. Checks that
  // the replicas spread over the zones again (`placement`).
  void LoseSiteAndBringItBack();

 private:
  // Runs the simulation, and calls `step` regularly, until that returns no problem. Reports a problem that lasts.
  bool Await(const char* checker, const std::function<std::string()>& step);
  std::string SetRole(const Member& member, coord::NodeRole role);
  std::string Join(Member& newcomer);
  std::string CrowdedSpace() const;
  void ChangeLeaderZones();
  std::string MisplacedLeader(GroupId group, const std::vector<std::string>& leader_zones) const;

  const bool enabled_;
  Cluster& cluster_;
  SeededRandom random_;
  BoundedReads reads_;
  PromotionDrill drill_;
  const Member* tie_breaker_ = nullptr;
  const Member* standby_ = nullptr;
  bool stopped_ = false;
};

}  // namespace quorate::sim
