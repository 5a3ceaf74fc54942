#include "replica/quiescer.h"

#include "consensus/quorum.h"

namespace quorate::replica {

bool Quiescer::HasLinksToQuorum() const {
  return consensus::Agreed<int>(group_.membership(), [this](ReplicaId voter) {
           return voter == self_ || driver_.linked(voter) ? 1 : 0;
         }) != 0;
}

void Quiescer::OnTicks(std::uint64_t ticks) {
  idle_ticks_ += ticks;
  if (quiesce_after_ticks_ == 0 || idle_ticks_ < quiesce_after_ticks_) return;
  idle_ticks_ = quiesce_after_ticks_ / 2;  // If this attempt fails, retry after half the time.
  if (!group_.leadership().leader) attempt_ = Attempt::kIsolated;
  if (group_.leadership().leader != self_) return;
  consensus::Quiesce quiesce;
  for (const ReplicaId member : consensus::AllReplicas(group_.membership())) {
    if (member != self_ && !driver_.linked(member)) quiesce.away.push_back(member);
  }
  attempt_ = Attempt::kAsLeader;
  core_agreed_ = false;
  driver_.Step(std::move(quiesce));
}

void Quiescer::OnQuiesceRequest(ReplicaId from) {
  if (quiesce_after_ticks_ == 0 || group_.leadership().leader != from) return group_.Send(from, Rouse{});
  if (quiesced_) return;
  attempt_ = Attempt::kAsFollower;
  core_agreed_ = false;
  driver_.Step(consensus::Quiesce{});
}

void Quiescer::FinishAttempt() {
  const Attempt attempt = std::exchange(attempt_, Attempt::kNone);
  const std::optional<ReplicaId>& leader = group_.leadership().leader;
  const bool may_quiesce = attempt == Attempt::kIsolated   ? !leader && !HasLinksToQuorum()
                           : attempt == Attempt::kAsLeader ? core_agreed_ && leader == self_ && HasLinksToQuorum()
                                                           : core_agreed_;
  if (!may_quiesce || !group_.IsIdle()) {
    if (attempt == Attempt::kAsFollower) WakeLeader();
    return;
  }
  quiesced_ = true;
  group_.OnSleep(true);
  if (attempt != Attempt::kAsLeader) return;
  for (const ReplicaId member : consensus::AllReplicas(group_.membership())) {
    if (member != self_) group_.Send(member, Lull{});
  }
}

// A leader wakes to catch up a peer that has returned, or if it has lost its links to a quorum. A follower wakes only
// for the link to its leader. A replica without a leader wakes for any link.
void Quiescer::OnLinkChanged(ReplicaId peer) {
  if (quiesce_after_ticks_ == 0) return;
  const std::optional<ReplicaId>& leader = group_.leadership().leader;
  if (leader == self_ ? driver_.linked(peer) || !HasLinksToQuorum() : !leader || leader == peer) {
    attempt_ = Attempt::kNone;
    Wake();
  }
}

void Quiescer::Unquiesce() {
  quiesced_ = false;
  driver_.Step(consensus::Wake{});
  group_.OnSleep(false);
}

void Quiescer::WakeLeader() {
  const std::optional<ReplicaId>& leader = group_.leadership().leader;
  if (leader && leader != self_) group_.Send(*leader, Rouse{});
}

}  // namespace quorate::replica
