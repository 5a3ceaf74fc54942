// SpaceClients simulates the clients of one space. They read and write through random nodes, with think times that can
// be long enough for the space to quiesce. One client watches all keys, and one grants leases and lets them expire. Not
// thread-safe.
#pragma once

#include "coord/watch.h"
#include "sim/workloads/workload.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class SpaceClients final : private coord::WatchSink {
 public:
  SpaceClients(std::uint64_t seed, GroupId group, Cluster& cluster);
  void Tick();  // Call about once a second.
  void Stop();  // Stops the requests. The watch continues until EndWatch.
  // Cancels the watch. If `expect_all_events` is set, reports a violation if the watch has not reached the latest
  // revision.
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
  coord::WatchRequest watch_{.key = "a", .end = "z", .start_revision = 2};  // start_revision advances with each event.
  Member* watcher_ = nullptr;
  ProcessId process_;
  coord::WatchHandle handle_ = 0;
};

}  // namespace quorate::sim
