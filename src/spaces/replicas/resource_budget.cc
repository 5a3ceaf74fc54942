#include "spaces/replicas/resource_budget.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "store/sweeper.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kTicksPerSecond = 10;
constexpr std::uint64_t kTicksBetweenDivisions = 50;
constexpr std::uint64_t kBusyWeight = 16;  // The cache weight of a busy space. An idle space has weight 1.

}  // namespace

ResourceBudget::ResourceBudget(SpaceContext& context, ReplicaSet& replicas) : context_(context), replicas_(replicas) {
  replicas_.AddObserver(this);
}

void ResourceBudget::OnReplicaStarted(Replica& replica) {
  replica.host().machine().LimitCache(cache_bytes() / (kBusyWeight + replicas_.all().size()));
  OnActivity(replica);
}

void ResourceBudget::OnReport(Replica& replica) {
  backlog_dirty_ = true;
  OnActivity(replica);
}

void ResourceBudget::OnReplicaStopping(Replica& replica) {
  flushing_.erase(replica.spec().group);
  cache_divided_ = false;
}

void ResourceBudget::Tick() {
  if (replicas_.all().empty()) return;
  if (backlog_dirty_) LimitBacklog();
  if (++ticks_ % kTicksPerSecond != 0) return;
  MeasureLoad();
  for (const GroupId group : context_.node.log.Laggards()) Flush(group, true);
  if (ticks_ % kTicksBetweenDivisions == 0 && !std::exchange(cache_divided_, true)) DivideCache();
}

void ResourceBudget::ScaleCaches(std::uint64_t percent) {
  cache_percent_ = percent;
  context_.system_group.machine().LimitCache(context_.options.system_cache_bytes * percent / 100);
  if (!replicas_.all().empty()) DivideCache();
}

void ResourceBudget::FreeDiskSpace() {
  std::uint64_t size_bytes = context_.system_group.machine().size_bytes();
  for (const auto& [group, replica] : replicas_.all()) size_bytes += replica->size_bytes();
  // A compaction lowers the size shortly before it buffers the deletions, so one more round follows the last change.
  // A group that is still flushing misses this round.
  const bool is_changing = std::exchange(flushed_size_bytes_, size_bytes) != size_bytes || !flushing_.empty();
  if (!std::exchange(size_was_changing_, is_changing) && !is_changing) return;

  Flush(coord::kSystemGroup, /*release_log=*/true);
  for (const auto& [group, replica] : replicas_.all()) {
    if (replica->backlog_bytes() != 0) Flush(group, /*release_log=*/true);
  }
}

void ResourceBudget::SweepDeadRows() {
  context_.system_group.machine().sweeper().SweepAll();
  for (const auto& [group, replica] : replicas_.all()) {
    if (replica->dead_bytes() == 0) continue;
    replica->RunOnHost([](host::GroupHost& host) { host.machine().sweeper().SweepAll(); });
  }
}

void ResourceBudget::MeasureLoad() {
  cache_divided_ = cache_divided_ && active_.empty();
  std::erase_if(active_, [this](GroupId group) {
    Replica* replica = replicas_.Find(group);
    return replica == nullptr || !replica->MeasureLoad();
  });
}

void ResourceBudget::LimitBacklog() {
  std::vector<std::pair<std::uint64_t, GroupId>> backlogs;
  std::uint64_t sum = 0;
  for (const auto& [group, replica] : replicas_.all()) {
    replica->PauseProposals(false);
    sum += backlogs.emplace_back(replica->backlog_bytes(), group).first;
  }
  const std::uint64_t limit = context_.options.backlog_bytes;
  backlog_dirty_ = sum > limit;
  if (!backlog_dirty_) return;
  std::ranges::sort(backlogs, std::greater());
  const bool pause = sum > 2 * limit;
  for (const auto& [bytes, group] : backlogs) {
    if (sum <= limit / 2) break;
    sum -= bytes;
    replicas_.Find(group)->PauseProposals(pause);
    Flush(group, false);
  }
}

void ResourceBudget::DivideCache() {
  struct Demand {
    std::uint64_t bytes, weight;
    Replica* replica;
  };
  std::vector<Demand> demands;
  std::uint64_t total_weight = 0;
  std::uint64_t remaining = cache_bytes();
  const std::uint64_t headroom = remaining / (4 * replicas_.all().size());
  for (const auto& [group, replica] : replicas_.all()) {
    demands.push_back({2 * replica->size_bytes() + headroom, replica->load() == 0 ? 1 : kBusyWeight, replica.get()});
    total_weight += demands.back().weight;
  }
  std::ranges::stable_sort(demands, {}, [](const Demand& demand) { return demand.bytes / demand.weight; });
  for (const Demand& demand : demands) {
    const std::uint64_t granted = std::min(demand.bytes, remaining / total_weight * demand.weight);
    demand.replica->RunOnHost([granted](host::GroupHost& host) { host.machine().LimitCache(granted); });
    remaining -= granted;
    total_weight -= demand.weight;
  }
}

void ResourceBudget::RunOnHost(GroupId group, std::function<void(host::GroupHost&)> task) const {
  if (group == coord::kSystemGroup) return task(context_.system_group);
  if (Replica* replica = replicas_.Find(group)) replica->RunOnHost(std::move(task));
}

void ResourceBudget::Flush(GroupId group, bool release_log) {
  const Replica* replica = replicas_.Find(group);
  if ((replica == nullptr && group != coord::kSystemGroup) || !flushing_.insert(group).second) return;
  const auto on_flushed = lifetime_.Guard([this, group, release_log] { OnFlushed(group, release_log); });
  RunOnHost(group, [on_flushed, strand = replica == nullptr ? nullptr : &replica->strand()](host::GroupHost& host) {
    host.machine().FlushAll(
        [on_flushed, strand](const Status&) { strand == nullptr ? on_flushed() : strand->RunOnMain(on_flushed); });
  });
}

void ResourceBudget::OnFlushed(GroupId group, bool release_log) {
  flushing_.erase(group);
  if (release_log) RunOnHost(group, [](host::GroupHost& host) { host.group().ReleaseAll(); });
}

}  // namespace quorate::spaces
