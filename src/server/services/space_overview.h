// Overview: the spaces as a node shows them: in its metrics, and in the verdict of its status page. CheckSpaces judges
// them for that and for `quorate doctor`.
//
// Owned by FleetNode. Thread rule: the home thread; CheckSpaces is pure. Invariant: however many spaces there are, the
// number of series and of findings is bounded.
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

health::Findings CheckSpaces(const v1::ListSpacesResponse& list, std::int64_t wall_ms);

class SpaceOverview {
 public:
  explicit SpaceOverview(spaces::SpaceManager& manager) : manager_(manager) {}

  // Of this node's copies. `by_name`: the busiest have series of their own.
  std::string Metrics(bool by_name) const;
  // As of the last census; asking has the next one taken.
  const health::Findings& Findings();

 private:
  spaces::SpaceManager& manager_;
  health::Findings findings_;
  std::uint64_t last_refresh_ns_ = 0;
};

}  // namespace quorate::server
