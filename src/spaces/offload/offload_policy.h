// Lending: which busy spaces run on which reactors. A reactor does all for such a space, sockets too, so a small one
// is best there and a large one at home, where all edges feed it.
//
// Used by forwarding::Lender. A plain function of its arguments, no thread rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "spaces/replicas/offload_options.h"

namespace quorate::spaces {

struct OffloadCounts {
  std::vector<std::size_t> spaces_per_reactor;  // now
  std::uint64_t offloads = 0;                   // since the start
};

struct SpaceAssignment {
  std::uint64_t load = 0;
  std::size_t reactor = 0;         // 0: home
  std::size_t client_reactor = 0;  // the reactor of a recent client, who may not be able to follow
};

// Sets each claim's reactor. `other_load` is home's besides.
void AssignReactors(const std::vector<SpaceAssignment*>& assignments, std::uint64_t other_load, std::size_t reactors,
                    const OffloadOptions& options);
// Moves at most one, from the busiest reactor to the calmest, unless they differ by no more than small loads waver.
void RebalanceReactors(const std::vector<SpaceAssignment*>& assignments, std::size_t reactors,
                       const OffloadOptions& options);

}  // namespace quorate::spaces
