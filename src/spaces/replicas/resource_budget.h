// Budget: what all copies of a node take together. Each has bounds of its own, and the sum of those is far too much.
//   backlog  over the node's bound the largest are flushed; over twice that, they take no proposals meanwhile
//   cache    small spaces get what they hold, the others share the rest, the busy ones first
//   log      who keeps old segments alive is flushed and lets them go
//
// Owned by Fleet. Thread rule: the home thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class ResourceBudget final : private ReplicaSetObserver {
 public:
  ResourceBudget(SpaceContext& context, ReplicaSet& replicas);
  ~ResourceBudget() override { replicas_.RemoveObserver(this); }
  ResourceBudget(const ResourceBudget&) = delete;
  ResourceBudget& operator=(const ResourceBudget&) = delete;

  void Tick();  // about every 100 ms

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
  bool backlog_dirty_ = false;  // since the backlog was last found within its bound
  bool cache_divided_ = false;  // the cache, and all have slept since
  std::set<GroupId> active_;    // those that sleep are not looked at
  std::set<GroupId> flushing_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
