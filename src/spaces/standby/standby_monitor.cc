#include "spaces/standby/standby_monitor.h"

#include <utility>

#include "base/time_units.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kBusyRefreshTicks = 3;
constexpr std::uint64_t kSweepIntervalNs = 5 * kSecond;
constexpr int kSweptPerTick = 10;

}  // namespace

StandbyMonitor::StandbyMonitor(SpaceContext& context, ReplicaSet& replicas) : context_(context), replicas_(replicas) {
  replicas_.AddObserver(this);
}

StandbyMonitor::~StandbyMonitor() {
  replicas_.RemoveObserver(this);
}

void StandbyMonitor::OnReport(Replica& replica) {
  if (is_standby()) busy_.insert(replica.spec().group);
}

void StandbyMonitor::Tick() {
  if (!is_standby()) return;
  if (++ticks_ % kBusyRefreshTicks == 0) {
    context_.system_group.backend().freshness().Refresh();
    for (const GroupId group : std::exchange(busy_, {})) Refresh(group);
  }
  if (sweep_.empty() && context_.now_ns() >= next_sweep_ns_) {
    next_sweep_ns_ = context_.now_ns() + kSweepIntervalNs;
    for (const auto& [group, replica] : replicas_.all()) sweep_.push_back(group);
  }
  for (int i = 0; i < kSweptPerTick && !sweep_.empty(); ++i) {
    Refresh(sweep_.back());
    sweep_.pop_back();
  }
}

void StandbyMonitor::Refresh(GroupId group) {
  if (Replica* replica = replicas_.Find(group))
    replica->RunOnHost([](host::GroupHost& host) { host.backend().freshness().Refresh(); });
}

std::optional<std::uint64_t> StandbyMonitor::StalenessNs(GroupId group) const {
  std::optional<std::uint64_t> complete_until_ns;
  if (group == coord::kSystemGroup) {
    complete_until_ns = context_.system_group.backend().freshness().complete_until_ns();
  } else if (const Replica* replica = replicas_.Find(group)) {
    complete_until_ns = replica->stats().complete_until_ns;
  }
  if (!complete_until_ns) return std::nullopt;
  return context_.node.clock.BootNs() - *complete_until_ns;
}

}  // namespace quorate::spaces
