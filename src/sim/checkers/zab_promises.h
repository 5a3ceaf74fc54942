// ZabPromises: what a follower has acknowledged, it still has in its next life.
//
// Reads the frames that leave a member. ACK-E rests on a durable acceptedEpoch, ACK-LD on currentEpoch and the history,
// ACK on the log (Zab paper 4.1 to 4.3; ZOOKEEPER-4643, -4646). Checked at each start; and, as it is sent, that ACK-E
// goes to one leader of an epoch only, unless a quorum has promised that epoch to the other (then nobody else can have
// it). Reported as `promise`. Owned by Monitor. Thread rule: one thread.
#pragma once

#include <map>
#include <set>

#include "base/bytes.h"
#include "base/ids.h"
#include "consensus/core.h"
#include "consensus/zab/messages.h"
#include "sim/checkers/checkers.h"

namespace quorate::sim {

class ZabPromises {
 public:
  Verdict OnSent(ReplicaId from, ReplicaId to, const Bytes& frame);
  // A new life of `member` has recovered this core.
  Verdict OnStart(ReplicaId member, const consensus::Core& core) const;

 private:
  struct Follower {
    consensus::Ballot promised;     // the newest epoch, and to whom
    consensus::zab::Epoch current;  // of the newest history that it has acknowledged
    LogIndex upto;                  // in that epoch
  };

  std::map<ReplicaId, Follower> followers_;
  std::set<consensus::Ballot> secured_;  // epochs that a quorum has promised to this leader
};

}  // namespace quorate::sim
