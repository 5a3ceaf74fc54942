// ReplicaReport is the status of one replica, as reported by its node.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "coord/contents.h"
#include "coord/serving_state.h"

namespace quorate::spaces {

// The ReplicaReport::problem of a replica that has stepped aside (replica/step_aside.h).
inline constexpr const char* kSteppedAsideProblem = "its node is degraded; run quorate doctor";

// Returns the ReplicaReport::problem of a running replica. Waiting for a snapshot needs no operator.
inline const char* ProblemOf(coord::ServingState state) {
  if (state == coord::ServingState::kQuarantined) return "its state has diverged; run quorate doctor";
  return coord::HasSteppedAside(state) && state != coord::ServingState::kAwaitsSnapshot ? kSteppedAsideProblem : "";
}

struct ReplicaReport {
  GroupId group;
  ReplicaId replica;
  bool is_leader = false;
  bool is_serving = false;  // Its serving state allows forwarded requests.
  bool quiesced = false;
  bool alarmed = false;
  std::uint64_t term = 0;
  LogIndex applied = {};
  Revision revision = 0;
  std::uint64_t size_bytes = 0;
  std::uint64_t load = 0;                        // Entries and read barriers per second.
  std::string problem = {};                      // Why the replica does not run or serve; empty if it is healthy.
  std::optional<coord::Contents> contents = {};  // Unset if the node runs an older version.
  // The part of the state that must be in memory: coord::MemoryBreakdown::state_bytes. Zero if it is unknown.
  std::uint64_t resident_bytes = 0;
};

using Reports = std::map<GroupId, std::vector<ReplicaReport>>;

// Returns the report of the group's leader, or else that of the most advanced replica. Returns null if there is none.
inline const ReplicaReport* MostAuthoritativeReport(const Reports& reports, GroupId group) {
  const auto found = reports.find(group);
  if (found == reports.end()) return nullptr;
  const auto rank = [](const ReplicaReport& report) {
    return std::tuple(report.is_leader, report.term, report.applied);
  };
  const ReplicaReport* best = nullptr;
  for (const ReplicaReport& report : found->second) {
    if (best == nullptr || rank(report) > rank(*best)) best = &report;
  }
  return best;
}

}  // namespace quorate::spaces
