// SpaceOverview summarizes the spaces for this node's metrics and status page. The number of metric series and of
// findings is bounded, however many spaces there are.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <string>

#include "monitor/health/finding.h"

namespace quorate::spaces {
class SpaceManager;
}
namespace quorate::v1 {
class ListSpacesResponse;
}

namespace quorate::server {

// Diagnoses the spaces in `list` for the status page and `quorate doctor`, with one finding per kind of problem. Any
// thread.
health::Findings CheckSpaces(const v1::ListSpacesResponse& list, std::int64_t wall_ms);
// Says which zone's loss would stop which space, and which spaces a standby lacks. `default` is derived from the nodes
// of `list`. Any thread.
health::Findings CheckZones(const v1::ListSpacesResponse& list, bool include_default);

class SpaceOverview {
 public:
  explicit SpaceOverview(spaces::SpaceManager& manager) : manager_(manager) {}

  // Renders the metrics of the spaces and their local replicas. If `by_name` is set, the 20 busiest spaces get their
  // own series. All others are summed under the label "_others".
  std::string Metrics(bool by_name) const;
  // Returns the findings of the last status collection, and starts a new collection at most every 2 s.
  const health::Findings& Findings();

 private:
  spaces::SpaceManager& manager_;
  health::Findings findings_;
  std::uint64_t last_refresh_ns_ = 0;
};

}  // namespace quorate::server
