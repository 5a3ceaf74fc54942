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
  // Limits the caches of all groups, including the system group, to a share of their usual size.
  void ScaleCaches(std::uint64_t percent);
  // Flushes all groups and releases their log, so that deletions reach the disk. Call it about once a second while the
  // disk is full. It does nothing once the data has stopped changing.
  void FreeDiskSpace();
  // Makes all groups delete the rows of their compacted records now (store/sweeper.h). Call it while the disk is tight.
  void SweepDeadRows();

 private:
  void OnReplicaStarted(Replica& replica) override;
  void OnApplied(Replica&) override { backlog_dirty_ = true; }
  void OnActivity(Replica& replica) override { active_.insert(replica.spec().group); }
  void OnReport(Replica& replica) override;
  void OnReplicaStopping(Replica& replica) override;
  void MeasureLoad();
  void LimitBacklog();
  std::uint64_t cache_bytes() const { return context_.options.cache_bytes * cache_percent_ / 100; }
  void DivideCache();
  void Flush(GroupId group, bool release_log);
  void OnFlushed(GroupId group, bool release_log);
  void RunOnHost(GroupId group, std::function<void(host::GroupHost&)> task) const;

  SpaceContext& context_;
  ReplicaSet& replicas_;
  std::uint64_t ticks_ = 0;
  std::uint64_t cache_percent_ = 100;
  std::uint64_t flushed_size_bytes_ = 0;  // The size of all groups when FreeDiskSpace last ran.
  bool size_was_changing_ = false;
  bool backlog_dirty_ = false;  // The backlog may exceed its limit and must be checked.
  bool cache_divided_ = false;  // No replica has been active since the cache was last divided.
  std::set<GroupId> active_;    // The replicas whose load is measured. Quiesced replicas drop out.
  std::set<GroupId> flushing_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
