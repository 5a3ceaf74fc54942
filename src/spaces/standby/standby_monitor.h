// StandbyMonitor lets a standby node know how far behind each of its replicas may be, even after the voters are lost.
// It keeps passing read barriers (host/freshness.h). A barrier wakes a quiesced space, so spaces without writes get one
// only every few seconds.
//
// It does nothing on other nodes. Runs on the main thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class StandbyMonitor final : private ReplicaSetObserver {
 public:
  StandbyMonitor(SpaceContext& context, ReplicaSet& replicas);
  ~StandbyMonitor() override;
  StandbyMonitor(const StandbyMonitor&) = delete;
  StandbyMonitor& operator=(const StandbyMonitor&) = delete;

  void Tick();  // Call about every 100 ms.
  bool is_standby() const { return context_.system_group.backend().role() == coord::NodeRole::kStandby; }
  // The local replica has every write that was acknowledged at least this long ago. Returns nullopt if there is no
  // replica, or if it has passed no barrier since this node started.
  std::optional<std::uint64_t> StalenessNs(GroupId group) const;

 private:
  void OnApplied(Replica& replica) override { OnReport(replica); }
  void OnReport(Replica& replica) override;
  void Refresh(GroupId group);

  SpaceContext& context_;
  ReplicaSet& replicas_;
  std::set<GroupId> busy_;      // Spaces that have applied entries since their last barrier.
  std::vector<GroupId> sweep_;  // The rest of the current pass over all spaces.
  std::uint64_t ticks_ = 0, next_sweep_ns_ = 0;
};

}  // namespace quorate::spaces
