#include "spaces/offload/offload_policy.h"

#include <algorithm>
#include <functional>

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kImbalanceDivisor = 5;  // Loads that differ by at most a fifth count as balanced.

// Returns the load of each thread. Callers ignore index 0, the main thread.
std::vector<std::uint64_t> LoadPerReactor(const std::vector<SpaceAssignment*>& assignments, std::size_t reactors) {
  std::vector<std::uint64_t> loads(reactors + 1);
  for (const SpaceAssignment* assignment : assignments) loads[assignment->reactor] += assignment->load;
  return loads;
}

std::size_t LeastLoaded(const std::vector<std::uint64_t>& loads) {
  return static_cast<std::size_t>(std::min_element(loads.begin() + 1, loads.end()) - loads.begin());
}

bool ShouldOffload(const SpaceAssignment& assignment, std::uint64_t total, const OffloadOptions& options) {
  const std::uint64_t slack = assignment.reactor == 0 ? 1 : 2;
  return slack * total >= options.node_load_min && slack * assignment.load >= options.space_load_min &&
         200 * assignment.load <= (slack + 1) * options.share_percent_max * total;
}

}  // namespace

void AssignReactors(const std::vector<SpaceAssignment*>& assignments, std::uint64_t other_load, std::size_t reactors,
                    const OffloadOptions& options) {
  std::uint64_t total = other_load;
  for (const SpaceAssignment* assignment : assignments) total += assignment->load;
  std::vector<SpaceAssignment*> unassigned;
  std::uint64_t offloaded_load = 0;
  for (SpaceAssignment* assignment : assignments) {
    if (reactors == 0 || !ShouldOffload(*assignment, total, options)) {
      assignment->reactor = 0;
      continue;
    }
    offloaded_load += assignment->load;
    if (assignment->reactor == 0) unassigned.push_back(assignment);
  }
  std::vector<std::uint64_t> loads = LoadPerReactor(assignments, reactors);
  std::ranges::stable_sort(unassigned, std::greater(), &SpaceAssignment::load);
  for (SpaceAssignment* assignment : unassigned) {
    const std::size_t preferred = assignment->client_reactor;
    const bool fits =
        preferred != 0 && preferred <= reactors && loads[preferred] + assignment->load / 2 <= offloaded_load / reactors;
    assignment->reactor = fits ? preferred : LeastLoaded(loads);
    loads[assignment->reactor] += assignment->load;
  }
}

void RebalanceReactors(const std::vector<SpaceAssignment*>& assignments, std::size_t reactors,
                       const OffloadOptions& options) {
  if (reactors == 0) return;
  const std::vector<std::uint64_t> loads = LoadPerReactor(assignments, reactors);
  const auto busiest = static_cast<std::size_t>(std::max_element(loads.begin() + 1, loads.end()) - loads.begin());
  const std::size_t least_loaded = LeastLoaded(loads);
  const std::uint64_t gap = loads[busiest] - loads[least_loaded];
  if (gap * kImbalanceDivisor <= std::max(loads[busiest], options.node_load_min)) return;
  SpaceAssignment* best = nullptr;
  for (SpaceAssignment* assignment : assignments) {
    if (assignment->reactor != busiest || 3 * assignment->load > 2 * gap) continue;  // It would soon move back.
    if (best == nullptr || assignment->load > best->load) best = assignment;
  }
  if (best != nullptr) best->reactor = least_loaded;
}

}  // namespace quorate::spaces
