// ResourceBudget limits the resources that all replicas of a node use together. Each replica has its own limits, but
// their sum would be far too large.
//  - Unflushed data: above the node's limit, the largest backlogs are flushed. Above twice the limit, those replicas
//    also pause their proposals.
//  - Cache: small spaces get enough for their data. The others share the rest, and busy spaces get larger shares.
//  - Log: a group that keeps old log segments alive is flushed and releases them.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "base/lifetime_guard.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class ResourceBudget final : private ReplicaSetObserver {
 public:
  ResourceBudget(SpaceContext& context, ReplicaSet& replicas);
  ~ResourceBudget() override { replicas_.RemoveObserver(this); }
  ResourceBudget(const ResourceBudget&) = delete;
  ResourceBudget& operator=(const ResourceBudget&) = delete;

  void Tick();  // Call about every 100 ms.

 private:
  void OnReplicaStarted(Replica& replica) override;
  void OnApplied(Replica&) override { backlog_dirty_ = true; }
  void OnActivity(Replica& replica) override { active_.insert(replica.spec().group); }
  void OnReport(Replica& replica) override;
  void OnReplicaStopping(Replica& replica) override;
  void MeasureLoad();
  void LimitBacklog();
  void DivideCache();
  void Flush(GroupId group, bool release_log);
  void OnFlushed(GroupId group, bool release_log);
  void RunOnHost(GroupId group, std::function<void(host::GroupHost&)> task) const;

  SpaceContext& context_;
  ReplicaSet& replicas_;
  std::uint64_t ticks_ = 0;
  bool backlog_dirty_ = false;  // The backlog may exceed its limit and must be checked.
  bool cache_divided_ = false;  // No replica has been active since the cache was last divided.
  std::set<GroupId> active_;    // The replicas whose load is measured. Quiesced replicas drop out.
  std::set<GroupId> flushing_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
