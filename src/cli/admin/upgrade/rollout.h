// Rollout: how far an upgrade has come, and whether a member may be stopped now. Every member of the table is asked at
// its own client address.
//
// Called by `quorate upgrade`. Thread rule: one thread, blocking.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/common/connection.h"

namespace quorate::cli {

struct Rollout {
  struct Member {
    std::string name;
    std::string host;
    std::string problem;  // empty: it is well
    std::string version;
    bool is_leader = false;
    bool is_voter = false;
    bool needed_by_spaces = false;
    std::uint32_t max_feature_level = 0;  // feature levels up to this; 0: its build does not say
    std::uint64_t incarnation = 0;        // the same
  };
  std::vector<Member> members;                  // in the order to take them in: by name, the leader last
  std::uint32_t feature_level = 0;              // of the cluster; 0: no member says
  std::optional<double> level_rise_in_seconds;  // at the earliest

  const Member* FirstUnhealthy() const;  // the first; null: none is
  const Member* FirstOutdated() const;   // the first whose build is older than another's
  std::uint32_t CommonFeatureLevel() const;
};

// Fails when no majority says who the members are.
Result<Rollout> FetchRollout(const ConnectionArguments& connection);

}  // namespace quorate::cli
