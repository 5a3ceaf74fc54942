// Admission: the one judge of every operation, commands and reads alike. What it refuses is not executed; there is no
// way round it.
//
// Owned by Machine, which asks it first in Apply and in every read. Thread rule: the owner's thread. For commands it
// must be deterministic: it may look at the tables, the envelope and the plan, at nothing else.
//
// About a command it asks in this order (kOrder), and the first that has something against it gives the answer:
//   turn    is it the next one of its session? Looked at first and taken last, see Rule
//   group   was it meant for this group, and does that still serve clients?
//   rights  may who asks do this, to all that it touches? Who may not learns nothing of the rest
//   level   do all members know such commands?
//   alarms  do they stop it? Not the repeat of a transaction, which gets its first answer
//   held    does a transaction across spaces hold what it needs? That leaves the turn where it is: it comes again
// Fences are not judged here, nor what a transaction's part needs itself: that takes the branches which the compares
// choose (coord/lock/fencing.h, coord/txn/voting.cc).
#pragma once

#include <cstddef>

#include "base/ids.h"
#include "base/result.h"
#include "coord/command.h"
#include "coord/plan.h"

namespace quorate::coord {

namespace cross_space {
class Participant;
}
class Access;
class Alarms;
class FeatureLevel;
class Sessions;
struct DesiredConfig;

class Admission {
 public:
  Admission(GroupId group, const DesiredConfig& charter, const Access& access, const Alarms& alarms,
            const FeatureLevel& level, Sessions& sessions, cross_space::Participant& participant)
      : group_(group),
        charter_(charter),
        access_(access),
        alarms_(alarms),
        level_(level),
        sessions_(sessions),
        participant_(participant) {}

  GroupId group() const { return group_; }

  // Ok: the command that came in this envelope runs now.
  Status Judge(const Envelope& envelope, const Plan& plan);
  Status JudgeRead(const Identity& who, const RangeRequest& range) const;
  Status JudgeRead(const Identity& who, const TxnRequest& txn) const;  // of ranges only

 private:
  struct Rule {
    Status (Admission::*check)(const Envelope&, const Plan&) const;
    // What it refuses was its session's command all the same: those behind it go on, as in ZooKeeper.
    bool takes_turn;
  };
  static const Rule kOrder[];

  template <std::size_t kPlace>
  Status JudgeFrom(const Envelope& envelope, const Plan& plan);
  void TakeTurn(const Envelope& envelope);

  Status CheckTurn(const Envelope& envelope, const Plan& plan) const;
  Status CheckGroup(const Envelope& envelope, const Plan& plan) const;
  Status CheckRights(const Envelope& envelope, const Plan& plan) const;
  Status CheckLevel(const Envelope& envelope, const Plan& plan) const;
  Status CheckAlarms(const Envelope& envelope, const Plan& plan) const;
  Status CheckHeld(const Envelope& envelope, const Plan& plan) const;

  const GroupId group_;
  const DesiredConfig& charter_;
  const Access& access_;
  const Alarms& alarms_;
  const FeatureLevel& level_;
  Sessions& sessions_;
  cross_space::Participant& participant_;
};

}  // namespace quorate::coord
