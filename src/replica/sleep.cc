#include "replica/sleep.h"

#include "consensus/quorum/quorum.h"

namespace quorate::replica {

bool Quiescer::HasLinksToAQuorum() const {
  return consensus::Agreed<int>(group_.membership(), [this](ReplicaId voter) {
           return voter == self_ || driver_.linked(voter) ? 1 : 0;
         }) != 0;
}

void Quiescer::OnTicks(std::uint64_t ticks) {
  quiet_ticks_ += ticks;
  if (after_ticks_ == 0 || quiet_ticks_ < after_ticks_) return;
  quiet_ticks_ = after_ticks_ / 2;  // if not now, then soon
  if (!group_.leadership().leader) trying_ = Trying::kAlone;
  if (group_.leadership().leader != self_) return;
  consensus::Quiesce quiesce;
  for (const ReplicaId member : consensus::AllReplicas(group_.membership())) {
    if (member != self_ && !driver_.linked(member)) quiesce.away.push_back(member);
  }
  trying_ = Trying::kAsLeader;
  agreed_ = false;
  driver_.Step(std::move(quiesce));
}

void Quiescer::OnLull(ReplicaId from) {
  if (after_ticks_ == 0 || group_.leadership().leader != from) return group_.Send(from, Rouse{});
  if (quiesced_) return;
  trying_ = Trying::kAsFollower;
  agreed_ = false;
  driver_.Step(consensus::Quiesce{});
}

void Quiescer::Conclude() {
  const Trying tried = std::exchange(trying_, Trying::kNot);
  const std::optional<ReplicaId>& leader = group_.leadership().leader;
  const bool may = tried == Trying::kAlone      ? !leader && !HasLinksToAQuorum()
                   : tried == Trying::kAsLeader ? agreed_ && leader == self_ && HasLinksToAQuorum()
                                                : agreed_;
  if (!may || !group_.IsIdle()) {
    if (tried == Trying::kAsFollower) RouseLeader();
    return;
  }
  quiesced_ = true;
  group_.OnSleep(true);
  if (tried != Trying::kAsLeader) return;
  for (const ReplicaId member : consensus::AllReplicas(group_.membership())) {
    if (member != self_) group_.Send(member, Lull{});
  }
}

// A leader teaches who is back, and finds out that it has lost its quorum. To a follower only its leader matters.
void Quiescer::OnLinkChanged(ReplicaId peer) {
  if (after_ticks_ == 0) return;
  const std::optional<ReplicaId>& leader = group_.leadership().leader;
  if (leader == self_ ? driver_.linked(peer) || !HasLinksToAQuorum() : !leader || leader == peer) {
    trying_ = Trying::kNot;
    Wake();
  }
}

void Quiescer::Rise() {
  quiesced_ = false;
  driver_.Step(consensus::Wake{});
  group_.OnSleep(false);
}

void Quiescer::RouseLeader() {
  const std::optional<ReplicaId>& leader = group_.leadership().leader;
  if (leader && leader != self_) group_.Send(*leader, Rouse{});
}

}  // namespace quorate::replica
