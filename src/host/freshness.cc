#include "host/freshness.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/time_units.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kDriftDivisor = 10;
// A refresh starts between one and two quarters of the bound. That leaves four tenths of the bound for its barrier.
constexpr std::uint64_t kRefreshDivisor = 4;
constexpr std::uint64_t kTickMinNs = 50 * kMillisecond;
constexpr std::uint64_t kTickMaxNs = 500 * kMillisecond;
constexpr std::uint64_t kKeepFreshNs = 30 * kSecond;

}  // namespace

bool Freshness::AdmitRead(std::uint64_t bound_ns) {
  const std::uint64_t now_ns = clock_.BootNs();
  const bool was_idle = tightest_bound_ns_ == 0;
  if (was_idle || bound_ns <= tightest_bound_ns_ || now_ns > tightest_used_ns_ + kKeepFreshNs / 2) {
    tightest_bound_ns_ = bound_ns;
    tightest_used_ns_ = now_ns;
  }
  if (was_idle) ScheduleTick();
  if (QUORATE_BUG(freshness_ended_by_a_timer) && complete_until_ns_) {
    return ticks_since_barrier_ * TickIntervalNs() < bound_ns / 2;
  }
  if (group_.installing() || group_.quarantined() || !IsWithin(bound_ns - bound_ns / kDriftDivisor, now_ns))
    return false;
  counts_.local.fetch_add(1, std::memory_order_relaxed);
  return true;
}

bool Freshness::IsWithin(std::uint64_t age_max_ns, std::uint64_t now_ns) const {
  return complete_until_ns_ && now_ns - *complete_until_ns_ < age_max_ns;
}

void Freshness::OnBarrierPassed(std::uint64_t requested_ns) {
  if (QUORATE_BUG(freshness_counted_from_the_reply)) requested_ns = clock_.BootNs();
  if (QUORATE_BUG(freshness_ended_by_a_timer)) ticks_since_barrier_ = (clock_.BootNs() - requested_ns) / kTickMinNs;
  complete_until_ns_ = std::max(complete_until_ns_.value_or(0), requested_ns);
}

void Freshness::Refresh() {
  if (lifetime_.ended() || std::exchange(refreshing_, true)) return;
  group_.ReadBarrier(0, lifetime_.Guard([this, requested_ns = clock_.BootNs()](replica::Fate fate) {
    refreshing_ = false;
    if (fate == replica::Fate::kApplied) OnBarrierPassed(requested_ns);
  }));
}

std::uint64_t Freshness::TickIntervalNs() const {
  return std::clamp(tightest_bound_ns_ / kRefreshDivisor, kTickMinNs, kTickMaxNs);
}

void Freshness::ScheduleTick() {
  executor_.After(TickIntervalNs(), lifetime_.Guard([this] { Tick(); }));
}

void Freshness::Tick() {
  const std::uint64_t now_ns = clock_.BootNs();
  if (now_ns > tightest_used_ns_ + kKeepFreshNs) {
    tightest_bound_ns_ = 0;
    return;
  }
  if (QUORATE_BUG(freshness_ended_by_a_timer)) ++ticks_since_barrier_;
  if (!IsWithin(tightest_bound_ns_ / kRefreshDivisor, now_ns)) Refresh();
  ScheduleTick();
}

}  // namespace quorate::host
