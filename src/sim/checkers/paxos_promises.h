// PaxosPromises: what an acceptor has told others binds it for ever, through all its lives.
//
// Reads the frames that leave a member. Checked (Paxos Made Simple, sections 2.2 and 2.5): each 1b reports every slot
// that the acceptor has said to have accepted, but for what it says to be chosen; and a start recovers the promise of
// every 1b, and of the acceptor's own 1a. Answers to different members wait for the disk in queues of their own, so one
// of a lower ballot may leave later. Reported as `promise`. Owned by Monitor. Thread rule: one thread.
#pragma once

#include <map>
#include <set>

#include "base/bytes.h"
#include "base/ids.h"
#include "consensus/core.h"
#include "consensus/paxos/messages.h"
#include "sim/checkers/checkers.h"

namespace quorate::sim {

class PaxosPromises {
 public:
  Verdict OnSent(ReplicaId from, const Bytes& frame);
  // A new life of `member` has recovered this core.
  Verdict OnStart(ReplicaId member, const consensus::Core& core) const;

 private:
  struct Acceptor {
    consensus::Ballot promised;
    consensus::Ballot heard;      // whose leader it has answered, perhaps before that was promised durably
    LogIndex held;                // it has accepted every slot up to here, or knows it to be chosen
    std::set<LogIndex> accepted;  // and these above
  };
  static Verdict CheckReport(ReplicaId member, const Acceptor& acceptor, const consensus::paxos::Phase1b& page);

  std::map<ReplicaId, Acceptor> acceptors_;
};

}  // namespace quorate::sim
