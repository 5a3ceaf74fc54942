// Rollout describes the progress of a rolling upgrade and the health of each member, from which `quorate upgrade`
// decides whether a member may be stopped, and `quorate wait` when to return. The functions block and are not
// thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "toolkit/connection.h"

namespace quorate::cli {

struct Rollout {
  struct Member {
    std::string name;
    std::string host;
    std::string problem;  // Empty if the member is healthy.
    std::string version;
    bool is_leader = false;
    bool is_voter = false;
    bool needed_by_spaces = false;
    std::uint32_t max_feature_level = 0;  // The highest supported level. Zero if the member did not answer.
    std::uint64_t incarnation = 0;        // Zero if the member did not answer.
  };
  std::vector<Member> members;                  // In upgrade order: by name, with the leader last.
  std::uint32_t feature_level = 0;              // The cluster's level. Zero if no member answered.
  std::optional<double> level_rise_in_seconds;  // Time until the earliest automatic level rise.

  const Member* FirstUnhealthy() const;      // Null if all members are healthy.
  const Member* FirstOutdated() const;       // The first member whose build is older than another's, or null.
  std::uint32_t CommonFeatureLevel() const;  // The highest level that every member supports.
};

// Queries every member at its own client URLs. If it has none, or `connection` uses the admin socket, its relayed
// health report counts instead. Fails if the linearizable read of the member list fails.
Result<Rollout> FetchRollout(const ConnectionArguments& connection);

// Polls until all members are healthy or `seconds` have passed, and returns the last result. `restarting` counts as
// unhealthy until its incarnation changes, because the restart command may return before the member has even stopped.
Result<Rollout> WaitUntilHealthy(const ConnectionArguments& connection, double seconds,
                                 const Rollout::Member* restarting = nullptr);

// Returns the error of `rollout`, or one that names the first unhealthy member.
Status CheckAllHealthy(const Result<Rollout>& rollout);

}  // namespace quorate::cli
