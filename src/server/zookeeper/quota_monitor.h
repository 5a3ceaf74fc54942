// QuotaMonitor reports the size quota of a group, and clears its NOSPACE alarm when there is space again. ZooKeeper has
// no alarms, so its operators expect writes to resume once they have deleted data. It runs on the main thread.
//
// etcd's clients expect an alarm to stay until it is disarmed. A member without a zoo.cfg therefore clears an alarm
// of `default` only if that alarm has refused one of the member's ZooKeeper clients.
//
// Apply never sees the quota. It sees only the alarm, which is raised and cleared by ordinary log entries.
//
// In the system group, each member has its own quota. A member therefore clears only its own alarm, and those of
// members that it cannot reach. All replicas of a space have the same quota, so any of them clears every alarm. If an
// alarm is cleared too early, the next write that does not fit raises it again.
#pragma once

#include <cstdint>
#include <optional>

#include "base/lifetime_guard.h"
#include "frontend/zookeeper/traffic_stats.h"
#include "server/zookeeper/port.h"

namespace quorate::server::zookeeper {

class QuotaMonitor {
 public:
  QuotaMonitor(const Port::Context& context, const frontend::zookeeper::PortStats& traffic);
  ~QuotaMonitor() { context_.executor.Cancel(timer_); }

  std::uint64_t quota_bytes() const;  // Zero means no limit.
  std::uint64_t used_bytes() const { return context_.host.machine().size_bytes(); }
  bool IsAlarmActive() const;

 private:
  void Tick();
  bool HasFreeSpace() const;
  std::optional<coord::Alarm> FindAlarmToClear() const;

  const Port::Context& context_;
  const frontend::zookeeper::PortStats& traffic_;
  env::TimerId timer_ = 0;
  std::uint64_t refused_by_earlier_alarms_ = 0;
  bool was_active_ = false;
  bool clearing_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::zookeeper
