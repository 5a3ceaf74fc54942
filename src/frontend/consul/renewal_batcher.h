// RenewalBatcher restarts the timers of TTL checks whose reports appear to be unchanged. If a check is far from
// expiring, its renewal may wait a few milliseconds, so that many renewals share one command and one disk sync. It runs
// on the main thread.
//
// A renewal changes no status, so it needs no read barrier beforehand. The command itself acts as a barrier: `done`
// runs after this member has applied it, and must then compare the report with the check again.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "frontend/consul/group_client.h"

namespace quorate::frontend::consul {

class RenewalBatcher {
 public:
  using Done = std::function<void(const Status&)>;

  explicit RenewalBatcher(GroupClient& group) : group_(group) {}

  // Queues a renewal of `check`. Returns false and never calls `done` if the check has no running timer, is about to
  // expire, or does not fit in the batch.
  bool Add(const Check& check, Done done, bool with_acl_condition = false);
  // Schedules the expiry of a check whose timer was just restarted, if its TTL is at most one second. The leader's
  // periodic scan of the timers is too coarse for such a short TTL.
  void ScheduleExpiry(const Check& check);

 private:
  void Flush();

  GroupClient& group_;
  Operations renewals_;
  std::vector<Done> callbacks_;
  std::size_t bytes_ = 0;         // The size of renewals_.
  bool flush_scheduled_ = false;  // True if Flush will be called again.
};

}  // namespace quorate::frontend::consul
