// IntentResolver finishes abandoned cross-space transactions in the spaces that this node leads, including quiesced
// spaces (see txn/cross_space/attempt.h). It also has expired outcomes deleted, and evicts outcomes from the memory of
// idle replicas. It skips spaces that have neither intents nor outcomes.
//
// Runs on the main thread. Its timeouts decide only when an attempt is resolved; atomicity does not depend on them.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "base/time_units.h"
#include "spaces/replicas/replica_set.h"
#include "spaces/txn/outbox.h"

namespace quorate::spaces::cross_space {

// Whether the resolver has work in this space, now or soon. Such a space must not be offloaded, because the resolver
// skips offloaded spaces.
bool NeedsResolver(host::GroupHost& host, const env::Clock& clock);

class IntentResolver final : private ReplicaSetObserver {
 public:
  static constexpr std::uint64_t kTickNs = 250 * kMillisecond;

  IntentResolver(TransactionContext& context, Outbox& outbox, ReplicaSet& replicas);
  ~IntentResolver() override { replicas_.RemoveObserver(this); }
  IntentResolver(const IntentResolver&) = delete;
  IntentResolver& operator=(const IntentResolver&) = delete;

  void Tick();

 private:
  using AppliedHistory = std::deque<LogIndex>;  // A space's applied index at the recent ticks, newest first.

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
