// Participant: what one space keeps for transactions across spaces, and who has to wait for them.
//
// Owned by State; asked by Admission and Machine, looked at by host/ and fleet/txn. Thread rule: the owner's thread.
//
// Invariants:
//  1. Between a part's vote and its end nothing changes that it holds (coord/txn/required_locks.h). So its end cannot
//  fail.
//  2. Apply never waits: who meets a hold is refused with Reason::kHeld, and leaves nothing but a claim.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coord/query.h"
#include "coord/txn/intents.h"
#include "coord/txn/outcomes.h"
#include "coord/txn/reservations.h"

namespace quorate::coord::cross_space {

class Participant {
 public:
  explicit Participant(State& state);  // reads kIntent and kDedup; of `state` it needs the tables only by then

  // Nothing needs to be asked then. Every command and every read passes here.
  bool idle() const { return intents_.prepared_count() == 0 && reservations_.empty(); }

  // ---- commands
  bool CanExecute(const CommandBody& body,
                  const Outcomes::LoadCallback& on_loaded);  // without the disk; else that is read
  bool IsRetry(const CommandBody& body) const;
  // For who is about to propose it. Only time takes outcomes away, so they have a quota apart from that of the keys.
  bool ExceedsOutcomeQuota(const CommandBody& body, std::uint64_t quota_bytes) const;
  void CheckIsRetry(const CommandBody& body, std::function<void(bool)> done) const;  // REQUIRES that it meets it
  Status AdmitOrdinaryCommand(const CommandBody& body);
  Status AdmitPart(const AttemptSpec& spec, const IntentLocks& locks);
  bool AdmitExpiry(std::int64_t session);
  void DropReservationOf(const AttemptSpec& spec);
  // Of the command that was just refused: whom it may wait for.
  std::optional<AttemptId> TakeBlocker() { return std::exchange(blocker_, std::nullopt); }

  // ---- reads. One that is linearizable waits for those that hold its keys when it comes: they may be committed.
  std::vector<AttemptId> BlockersOf(const Identity& identity, const Query& query) const;
  bool IsBlocking(const AttemptId& blocker) const;
  Status LockedError(const AttemptId& intent) const;
  Result<PartReply> AnswerQuery(const Identity& identity, const PartQuery& query, store::ReadSet* reads) const;

  bool is_needed_for_recovery() const;  // by another space, to learn an outcome
  Intents& intents() { return intents_; }
  const Intents& intents() const { return intents_; }
  Reservations& reservations() { return reservations_; }
  Outcomes& outcomes() { return outcomes_; }
  const Outcomes& outcomes() const { return outcomes_; }

 private:
  Status Admit(const IntentLocks& locks);
  std::uint64_t now_ns() const;

  const State& state_;
  Intents intents_;
  Reservations reservations_;
  Outcomes outcomes_;
  std::optional<AttemptId> blocker_;
};

// Writes the branch as one revision, and keeps the outcome. Returns the space's revision.
Revision CommitBranch(const AttemptSpec& spec, const Branch& branch, bool succeeded, bool compares_hold,
                      const Execution& run);

}  // namespace quorate::coord::cross_space
