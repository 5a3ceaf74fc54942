#include "spaces/offload/lending.h"

#include <algorithm>
#include <functional>

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kUnevenParts = 5;  // reactors that differ by less than one in so many are even

// By reactor; home's place is not used.
std::vector<std::uint64_t> LoadsOf(const std::vector<Claim*>& claims, std::size_t reactors) {
  std::vector<std::uint64_t> loads(reactors + 1);
  for (const Claim* claim : claims) loads[claim->reactor] += claim->load;
  return loads;
}

std::size_t Calmest(const std::vector<std::uint64_t>& loads) {
  return static_cast<std::size_t>(std::min_element(loads.begin() + 1, loads.end()) - loads.begin());
}

bool ShouldOffload(const Claim& claim, std::uint64_t total, const OffloadOptions& options) {
  const std::uint64_t slack = claim.reactor == 0 ? 1 : 2;
  return slack * total >= options.node_load && slack * claim.load >= options.space_load &&
         200 * claim.load <= (slack + 1) * options.share_percent * total;
}

}  // namespace

void Place(const std::vector<Claim*>& claims, std::uint64_t other_load, std::size_t reactors,
           const OffloadOptions& options) {
  std::uint64_t total = other_load;
  for (const Claim* claim : claims) total += claim->load;
  std::vector<Claim*> fresh;
  std::uint64_t offloaded_load = 0;
  for (Claim* claim : claims) {
    if (reactors == 0 || !ShouldOffload(*claim, total, options)) {
      claim->reactor = 0;
      continue;
    }
    offloaded_load += claim->load;
    if (claim->reactor == 0) fresh.push_back(claim);
  }
  std::vector<std::uint64_t> loads = LoadsOf(claims, reactors);
  std::ranges::stable_sort(fresh, std::greater(), &Claim::load);
  for (Claim* claim : fresh) {
    const std::size_t near = claim->asked_from;
    const bool fits = near != 0 && near <= reactors && loads[near] + claim->load / 2 <= offloaded_load / reactors;
    claim->reactor = fits ? near : Calmest(loads);
    loads[claim->reactor] += claim->load;
  }
}

void Even(const std::vector<Claim*>& claims, std::size_t reactors, const OffloadOptions& options) {
  if (reactors == 0) return;
  const std::vector<std::uint64_t> loads = LoadsOf(claims, reactors);
  const auto busiest = static_cast<std::size_t>(std::max_element(loads.begin() + 1, loads.end()) - loads.begin());
  const std::size_t calmest = Calmest(loads);
  const std::uint64_t gap = loads[busiest] - loads[calmest];
  if (gap * kUnevenParts <= std::max(loads[busiest], options.node_load)) return;
  Claim* best = nullptr;
  for (Claim* claim : claims) {
    if (claim->reactor != busiest || 3 * claim->load > 2 * gap) continue;  // or it would soon be sent back
    if (best == nullptr || claim->load > best->load) best = claim;
  }
  if (best != nullptr) best->reactor = calmest;
}

}  // namespace quorate::fleet
