// LeaderCount: how many leaders this member has seen come, for metrics. Looked at every 100 ms by Node's housekeeping,
// so one that led for a shorter time may be missed. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quorate::server {

class LeaderCount {
 public:
  void See(ReplicaId leader) {
    if (leader == last_) return;
    last_ = leader;
    if (leader) ++count_;
  }
  std::uint64_t count() const { return count_; }

 private:
  ReplicaId last_;
  std::uint64_t count_ = 0;
};

}  // namespace quorate::server
