// Tenant: the clients of one space. They read and write at any node, so seldom that the space sleeps between; one
// watches all keys, and one takes leases and lets them run out.
//
// Owned by Tenants. Thread rule: one thread.
#pragma once

#include "coord/watch.h"
#include "sim/workloads/workload.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class SpaceClients final : private coord::WatchSink {
 public:
  SpaceClients(std::uint64_t seed, GroupId group, Cluster& cluster);
  void Tick();  // about once a second
  void Stop();  // the watch goes on
  void EndWatch(bool expect_all_events);
  Workload& workload() { return workload_; }

 private:
  void StartWatch(Member& member);
  void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
  void OnCompacted(std::int64_t id, Revision compact_revision) override;
  bool CanTake() const override { return true; }
  bool watching() const { return watcher_ != nullptr && watcher_->process() == process_; }

  const GroupId group_;
  Cluster& cluster_;
  Monitor& monitor_;
  SeededRandom random_;
  Workload workload_;
  bool stopped_ = false;
  coord::WatchRequest watch_{.key = "a", .end = "z", .start_revision = 2};  // the start moves on with the events
  Member* watcher_ = nullptr;
  ProcessId process_;
  coord::WatchHandle handle_ = 0;
};

}  // namespace quorate::sim
