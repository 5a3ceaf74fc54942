#include "server/zookeeper/quota_monitor.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kQuotaPollNs = 200 * kMillisecond;
constexpr std::uint64_t kQuotaPollDuringAlarmNs = 20 * kMillisecond;
constexpr std::uint64_t kQuotaMarginDivisor = 20;

}  // namespace

QuotaMonitor::QuotaMonitor(const Port::Context& context, const frontend::zookeeper::PortStats& traffic)
    : context_(context), traffic_(traffic) {
  Tick();  // A space's port opens for its first client, whose writes should follow the cleared alarm.
}

std::uint64_t QuotaMonitor::quota_bytes() const {
  return static_cast<std::uint64_t>(context_.space_quota_bytes ? context_.space_quota_bytes()
                                                               : context_.config.quota_bytes);
}

bool QuotaMonitor::IsAlarmActive() const {
  return std::ranges::count(context_.host.machine().alarms(), coord::AlarmType::kNoSpace, &coord::Alarm::type) > 0;
}

// The write that raises the alarm is refused, so the size is usually below the quota even then. To keep the alarm from
// flapping, that write must fit, with a margin. A write of more than half the quota must not block all others.
bool QuotaMonitor::HasFreeSpace() const {
  const std::uint64_t quota = quota_bytes();
  const std::uint64_t needed = std::min(quota / kQuotaMarginDivisor + traffic_.over_quota_bytes.last, quota / 2);
  return quota == 0 || used_bytes() + needed < quota;
}

std::optional<coord::Alarm> QuotaMonitor::FindAlarmToClear() const {
  // A space's port runs only while it has clients, so it does not remember whom the alarm has refused.
  const bool concerns_zookeeper = context_.space_quota_bytes || context_.config.zookeeper->ensemble.defines_members ||
                                  traffic_.over_quota_bytes.count > refused_by_earlier_alarms_;
  if (!concerns_zookeeper || !context_.host.catch_up_state().caught_up() || !HasFreeSpace()) return std::nullopt;
  for (const coord::Alarm& alarm : context_.host.machine().alarms()) {
    if (alarm.type != coord::AlarmType::kNoSpace) continue;
    if (context_.space_quota_bytes || !context_.host.peers().IsReachable(alarm.member)) return alarm;
  }
  return std::nullopt;
}

void QuotaMonitor::Tick() {
  const bool active = IsAlarmActive();
  if (std::exchange(was_active_, active) && !active) refused_by_earlier_alarms_ = traffic_.over_quota_bytes.count;
  timer_ = context_.executor.After(active ? kQuotaPollDuringAlarmNs : kQuotaPollNs, [this] { Tick(); });
  const std::optional<coord::Alarm> alarm = active && !clearing_ ? FindAlarmToClear() : std::nullopt;
  if (!alarm) return;
  clearing_ = true;
  context_.host.backend().Propose({.who = coord::ServerIdentity()}, {{}, coord::AlarmRequest{false, *alarm}},
                                  lifetime_.Guard([this](const Result<coord::CommandOutcome>& outcome) {
                                    clearing_ = false;
                                    if (outcome.ok() && outcome->status.ok())
                                      LogInfo("the data is below the quota again: the alarm NOSPACE is cleared");
                                  }));
}

}  // namespace quorate::server::zookeeper
