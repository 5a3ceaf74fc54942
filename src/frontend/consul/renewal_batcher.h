// Renewals: winds the timers of TTL checks whose reports seem to say what was said before. While a check's time is far
// from over, that may wait a few milliseconds, so that many share one command and one sync.
//
// Owned by Api. Thread rule: the group's executor thread. The command changes no status, so it needs no read barrier,
// and is one itself: `done` is called when this member has applied it, and has to look at the check again.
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

  bool Add(const Check& check, Done done);  // false: it cannot wait, and `done` is not called
  // Of one that was just wound. The leader looks at the timers ten times a second, too seldom for a short TTL.
  void ScheduleExpiry(const Check& check);

 private:
  void Flush();

  GroupClient& group_;
  Operations renewals_;
  std::vector<Done> callbacks_;
  std::size_t bytes_ = 0;         // of renewals_
  bool flush_scheduled_ = false;  // Send will be called again
};

}  // namespace quorate::frontend::consul
