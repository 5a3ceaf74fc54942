#include "spaces/replicas/budget.h"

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

Budget::Budget(SpaceContext& context, ReplicaSet& replicas) : context_(context), replicas_(replicas) {
  replicas_.Observe(this);
}

void Budget::OnReplicaStarted(Replica& replica) {
  replica.host().machine().LimitCache(context_.options.cache_bytes / (kBusyWeight + replicas_.all().size()));
  OnStirred(replica);
}

void Budget::OnReport(Replica& replica) {
  written_ = true;
  OnStirred(replica);
}

void Budget::OnReplicaStopping(Replica& replica) {
  flushing_.erase(replica.spec().group);
  divided_ = false;
}

void Budget::Tick() {
  if (replicas_.all().empty()) return;
  if (written_) BoundBacklog();
  if (++ticks_ % kTicksASecond != 0) return;
  Measure();
  for (const GroupId group : context_.node.log.Laggards()) Flush(group, true);
  if (ticks_ % kTicksBetweenDivisions == 0 && !std::exchange(divided_, true)) DivideCache();
}

void Budget::Measure() {
  divided_ = divided_ && lively_.empty();
  std::erase_if(lively_, [this](GroupId group) {
    Replica* replica = replicas_.Find(group);
    return replica == nullptr || !replica->Measure();
  });
}

void Budget::BoundBacklog() {
  std::vector<std::pair<std::uint64_t, GroupId>> backlogs;
  std::uint64_t sum = 0;
  for (const auto& [group, replica] : replicas_.all()) {
    replica->PauseProposals(false);
    sum += backlogs.emplace_back(replica->backlog_bytes(), group).first;
  }
  const std::uint64_t bound = context_.options.backlog_bytes;
  written_ = sum > bound;
  if (!written_) return;
  std::ranges::sort(backlogs, std::greater());
  const bool pause = sum > 2 * bound;
  for (const auto& [bytes, group] : backlogs) {
    if (sum <= bound / 2) break;
    sum -= bytes;
    replicas_.Find(group)->PauseProposals(pause);
    Flush(group, false);
  }
}

void Budget::DivideCache() {
  struct Need {
    std::uint64_t bytes, weight;
    Replica* replica;
  };
  std::vector<Need> needs;
  std::uint64_t weights = 0;
  std::uint64_t left = context_.options.cache_bytes;
  const std::uint64_t to_grow = left / (4 * replicas_.all().size());
  for (const auto& [group, replica] : replicas_.all()) {
    needs.push_back({2 * replica->size_bytes() + to_grow, replica->load() == 0 ? 1 : kBusyWeight, replica.get()});
    weights += needs.back().weight;
  }
  std::ranges::stable_sort(needs, {}, [](const Need& need) { return need.bytes / need.weight; });
  for (const Need& need : needs) {
    const std::uint64_t given = std::min(need.bytes, left / weights * need.weight);
    need.replica->RunOnHost([given](host::GroupHost& host) { host.machine().LimitCache(given); });
    left -= given;
    weights -= need.weight;
  }
}

void Budget::RunOnHost(GroupId group, std::function<void(host::GroupHost&)> task) const {
  if (group == coord::kSystemGroup) return task(context_.first_group);
  if (Replica* replica = replicas_.Find(group)) replica->RunOnHost(std::move(task));
}

void Budget::Flush(GroupId group, bool release) {
  const Replica* replica = replicas_.Find(group);
  if ((replica == nullptr && group != coord::kSystemGroup) || !flushing_.insert(group).second) return;
  const auto flushed = [this, group, release, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired()) OnFlushed(group, release);
  };
  RunOnHost(group, [flushed, strand = replica == nullptr ? nullptr : &replica->strand()](host::GroupHost& host) {
    host.machine().FlushAll(
        [flushed, strand](const Status&) { strand == nullptr ? flushed() : strand->RunOnMain(flushed); });
  });
}

void Budget::OnFlushed(GroupId group, bool release) {
  flushing_.erase(group);
  if (release) RunOnHost(group, [](host::GroupHost& host) { host.group().ReleaseAll(); });
}

}  // namespace quorate::fleet
