#include "fleet/budget.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kTicksASecond = 10;
constexpr std::uint64_t kTicksBetweenDivisions = 50;
constexpr std::uint64_t kBusyWeight = 16;  // an idle space's is 1

}  // namespace

Budget::Budget(Site& site, Copies& copies) : site_(site), copies_(copies) {
  copies_.Observe(this);
}

void Budget::OnCopyBegun(Copy& copy) {
  copy.host().machine().LimitCache(site_.options.cache_bytes / (kBusyWeight + copies_.all().size()));
}

void Budget::Tick() {
  if (copies_.all().empty()) return;
  if (written_) BoundBacklog();
  if (++ticks_ % kTicksASecond != 0) return;
  for (const auto& [group, copy] : copies_.all()) copy->Measure();
  for (const GroupId group : site_.node.log.Laggards()) Flush(group, true);
  if (ticks_ % kTicksBetweenDivisions == 0) DivideCache();
}

void Budget::BoundBacklog() {
  std::vector<std::pair<std::uint64_t, GroupId>> backlogs;
  std::uint64_t sum = 0;
  for (const auto& [group, copy] : copies_.all()) {
    copy->Hold(false);
    sum += backlogs.emplace_back(copy->host().machine().backlog_bytes(), group).first;
  }
  const std::uint64_t bound = site_.options.backlog_bytes;
  written_ = sum > bound;
  if (!written_) return;
  std::ranges::sort(backlogs, std::greater());
  const bool hold = sum > 2 * bound;
  for (const auto& [bytes, group] : backlogs) {
    if (sum <= bound / 2) break;
    sum -= bytes;
    copies_.Find(group)->Hold(hold);
    Flush(group, false);
  }
}

void Budget::DivideCache() {
  struct Claim {
    std::uint64_t bytes, weight;
    coord::Machine* machine;
  };
  std::vector<Claim> claims;
  std::uint64_t weights = 0;
  std::uint64_t left = site_.options.cache_bytes;
  const std::uint64_t to_grow = left / (4 * copies_.all().size());
  for (const auto& [group, copy] : copies_.all()) {
    coord::Machine& machine = copy->host().machine();
    claims.push_back({2 * machine.size_bytes() + to_grow, copy->load() == 0 ? 1 : kBusyWeight, &machine});
    weights += claims.back().weight;
  }
  std::ranges::stable_sort(claims, {}, [](const Claim& claim) { return claim.bytes / claim.weight; });
  for (const Claim& claim : claims) {
    const std::uint64_t given = std::min(claim.bytes, left / weights * claim.weight);
    claim.machine->LimitCache(given);
    left -= given;
    weights -= claim.weight;
  }
}

host::GroupHost* Budget::HostOf(GroupId group) const {
  if (group == coord::kFleetGroup) return &site_.first_group;
  const Copy* copy = copies_.Find(group);
  return copy == nullptr ? nullptr : &copy->host();
}

void Budget::Flush(GroupId group, bool release) {
  host::GroupHost* host = HostOf(group);
  if (host == nullptr || !flushing_.insert(group).second) return;
  host->machine().FlushAll([this, group, release, alive = std::weak_ptr<const bool>(alive_)](const Status&) {
    if (alive.expired()) return;
    flushing_.erase(group);
    if (host::GroupHost* flushed = HostOf(group); flushed != nullptr && release) flushed->group().ReleaseAll();
  });
}

}  // namespace quorate::fleet
