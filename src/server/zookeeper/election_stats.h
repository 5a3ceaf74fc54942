// ElectionStats counts and times the elections that this member has seen. As in ZooKeeper, an election ends whenever
// the member finds a leader, even the one that it had before. It polls every 100 ms, and runs on the main thread.
#pragma once

#include <cstdint>

#include "frontend/zookeeper/traffic_stats.h"
#include "server/zookeeper/port.h"

namespace quorate::server::zookeeper {

class ElectionStats {
 public:
  explicit ElectionStats(const Port::Context& context);
  ~ElectionStats() { context_.executor.Cancel(timer_); }

  const frontend::zookeeper::SampleStats& durations_ns() const { return durations_ns_; }
  std::uint64_t started() const { return durations_ns_.count + (leader_ ? 0 : 1); }
  bool HasSeenLeader() const { return seen_leader_ || context_.backend.cluster().leader; }

 private:
  void Tick();

  const Port::Context& context_;
  // The first two fields are those of the last poll.
  ReplicaId leader_;
  std::uint64_t term_;
  std::uint64_t leaderless_since_ns_;  // Meaningful only while there is no leader.
  bool seen_leader_ = false;
  frontend::zookeeper::SampleStats durations_ns_;
  env::TimerId timer_ = 0;
};

}  // namespace quorate::server::zookeeper
