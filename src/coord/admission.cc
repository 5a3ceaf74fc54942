#include "coord/admission.h"

#include <iterator>
#include <string>

#include "base/bug.h"
#include "coord/auth/access.h"
#include "coord/cluster/alarms.h"
#include "coord/cluster/feature_level.h"
#include "coord/errors.h"
#include "coord/session/sessions.h"
#include "coord/space/errors.h"
#include "coord/space/types.h"
#include "coord/txn/participant.h"

namespace quorate::coord {

constexpr Admission::Rule Admission::kOrder[] = {
    {.check = &Admission::CheckTurn, .takes_turn = false},  {.check = &Admission::CheckGroup, .takes_turn = false},
    {.check = &Admission::CheckRights, .takes_turn = true}, {.check = &Admission::CheckLevel, .takes_turn = true},
    {.check = &Admission::CheckAlarms, .takes_turn = true}, {.check = &Admission::CheckHeld, .takes_turn = false},
};

// Unrolled, as every command passes here.
template <std::size_t kPlace>
Status Admission::JudgeFrom(const Envelope& envelope, const Plan& plan) {
  if constexpr (kPlace == std::size(kOrder)) {
    TakeTurn(envelope);
    return {};
  } else {
    constexpr Rule rule = kOrder[kPlace];
    Status refused = (this->*rule.check)(envelope, plan);
    if (refused.ok()) return JudgeFrom<kPlace + 1>(envelope, plan);
    if (rule.takes_turn) TakeTurn(envelope);
    return refused;
  }
}

Status Admission::Judge(const Envelope& envelope, const Plan& plan) {
  return JudgeFrom<0>(envelope, plan);
}

void Admission::TakeTurn(const Envelope& envelope) {
  if (envelope.session) sessions_.TakeTurn(envelope.session, envelope.sequence);
}

Status Admission::JudgeRead(const Identity& who, const RangeRequest& range) const {
  if (charter_.closed) return errors::SpaceDeleted();
  return access_.CheckRead(who, range.key, range.end);
}
Status Admission::JudgeRead(const Identity& who, const TxnRequest& txn) const {
  if (charter_.closed) return errors::SpaceDeleted();
  return access_.CheckReadTxn(who, txn);
}

// A protocol that fills holes with no-ops may decide a client's later command and never the earlier one.
Status Admission::CheckTurn(const Envelope& envelope, const Plan&) const {
  return envelope.session ? sessions_.CheckTurn(envelope.session, envelope.sequence) : Status();
}

// The log says whose entries it holds; the envelope says whom the proposer meant.
Status Admission::CheckGroup(const Envelope& envelope, const Plan& plan) const {
  if (charter_.closed && !QUORATE_BUG(spaces_deleted_space_takes_writes)) {
    if (plan.kind().blocked_by_corrupt_alarm || plan.kind().auth_rule != AuthRule::kInternal)
      return errors::SpaceDeleted();
  }
  if (envelope.group == group_) return {};
  return Status::FailedPrecondition("quorate: the request is for group " + std::to_string(envelope.group.value) +
                                    ", and this is group " + std::to_string(group_.value));
}

Status Admission::CheckRights(const Envelope& envelope, const Plan& plan) const {
  if (access_.open()) return {};
  const Identity who{envelope.principal, envelope.auth_revision};
  if (envelope.force) RETURN_IF_ERROR(access_.CheckAdmin(who));
  return access_.CheckCommand(who, plan);
}

// Nobody proposes these at a lower level, but a frontend that is asked at the wrong moment.
Status Admission::CheckLevel(const Envelope&, const Plan& plan) const {
  return level_.now() < plan.kind().level ? errors::NotCapable() : Status();
}

// Sizes are compared with the quota before a command is proposed, by the member that was asked, because the quota is a
// flag of each. What is logged is the alarm, and that is what all members judge by.
Status Admission::CheckAlarms(const Envelope&, const Plan& plan) const {
  if (alarms_.empty() || participant_.IsRetry(plan.body())) return {};
  if (alarms_.Active(AlarmType::kCorrupt) && plan.kind().blocked_by_corrupt_alarm) return errors::Corrupt();
  return alarms_.Active(AlarmType::kNoSpace) && plan.added_bytes() > 0 ? errors::NoSpace() : Status();
}

Status Admission::CheckHeld(const Envelope&, const Plan& plan) const {
  return participant_.idle() ? Status() : participant_.AdmitOrdinaryCommand(plan.body());
}

}  // namespace quorate::coord
