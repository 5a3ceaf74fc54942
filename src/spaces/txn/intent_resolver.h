// Resolver: in the spaces that this node leads, asleep or not, it ends the attempts that have been lying there, and has
// old outcomes forgotten. Copies that rest keep none of those in memory. It looks at no space that has neither.
//
// Owned by Transactions. Thread rule: the home thread. Its clock decides only how soon.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "spaces/replicas/replica_set.h"
#include "spaces/txn/outbox.h"

namespace quorate::spaces::cross_space {

// Whether there is something for it to do in that space, now or soon. It does nothing in one that is lent.
bool NeedsResolver(host::GroupHost& host, const env::Clock& clock);

class IntentResolver final : private ReplicaSetObserver {
 public:
  static constexpr std::uint64_t kTickNs = 250 * kMs;

  IntentResolver(TransactionContext& context, Outbox& outbox, ReplicaSet& replicas);
  ~IntentResolver() override { replicas_.RemoveObserver(this); }
  IntentResolver(const IntentResolver&) = delete;
  IntentResolver& operator=(const IntentResolver&) = delete;

  void Tick();

 private:
  using AppliedHistory = std::deque<LogIndex>;  // what a space had applied at the last ticks, the newest first

  void OnReplicaStarted(Replica& replica) override { OnApplied(replica); }
  void OnApplied(Replica& replica) override { Track(replica.spec().group, replica.host()); }
  void OnReplicaStopping(Replica& replica) override { replica.host().backend().FailBlockedRequests(); }
  void Track(GroupId group, host::GroupHost& host);
  host::GroupHost* HostOf(GroupId group) const;
  void Sweep(GroupId group, const Participant& participant, const AppliedHistory& history);
  bool IsDue(const Intent& intent, const AppliedHistory& history) const;
  void Resolve(GroupId group, const Intent& intent);
  void ForgetOutcomes(GroupId group, std::uint64_t grace_ms);

  TransactionContext& context_;
  Outbox& outbox_;
  ReplicaSet& replicas_;
  std::map<GroupId, AppliedHistory> tracked_;
  std::set<AttemptId> resolving_;
  std::set<GroupId> forgetting_;
};

}  // namespace quorate::spaces::cross_space
