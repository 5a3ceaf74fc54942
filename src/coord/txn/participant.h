// Participant is one space's side of cross-space transactions; txn/cross_space/attempt.h explains the whole protocol.
// It owns the space's Intents, Reservations and Outcomes, and decides which commands and reads must wait for a prepared
// transaction. It runs on the space's strand.
//
// A transaction's share in one space is called a part. To prepare a part, the space dry-runs it, stores the resulting
// writes as an Intent, and takes intent locks on everything that its vote depends on (coord/txn/required_locks.h). To
// finish the part, the space applies or discards the stored writes and releases the locks.
//
// Invariants:
// 1. Nothing that a part has locked changes between its vote and its finish. Finishing therefore cannot fail.
// 2. Apply never waits. A command that conflicts with an intent lock is refused with Reason::kHeld, and changes nothing
//    except that it may leave a reservation. The proposer retries it after the blocker has finished.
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
  // Loads Table::kIntent and Table::kDedup. Only `state.tables` and `state.buffer` must be initialized at this point.
  explicit Participant(State& state);

  // Returns true if nothing is prepared or reserved. Every command and read checks this to skip the conflict checks.
  bool idle() const { return intents_.prepared_count() == 0 && reservations_.empty(); }

  // ---- Commands
  //
  // Returns true if the command can be applied without reading outcomes from disk. Otherwise starts that read, and
  // calls `on_loaded` when it is done.
  bool CanExecute(const CommandBody& body, const Outcomes::LoadCallback& on_loaded);
  // Returns true if `body` is a PreparePart whose transaction id is already prepared, committed or expired here.
  bool IsRetry(const CommandBody& body) const;
  // Returns true if `body` would store an outcome although the outcomes have reached `quota_bytes`. The proposer checks
  // this. Only time removes outcomes, so they have a quota separate from that of the keys.
  bool ExceedsOutcomeQuota(const CommandBody& body, std::uint64_t quota_bytes) const;
  // Like IsRetry, but does not block on the disk. `done` may run before the call returns. REQUIRES that
  // ExceedsOutcomeQuota is true for `body`.
  void CheckIsRetry(const CommandBody& body, std::function<void(bool)> done) const;
  // Fails with Reason::kHeld, and leaves a reservation, if the command conflicts with an intent lock.
  Status AdmitOrdinaryCommand(const CommandBody& body);
  // Checks that a part may take `locks`. A part of a multi-space transaction is also refused by a closed gate, by an
  // earlier reservation, or if Intents is full.
  Status AdmitPart(const AttemptSpec& spec, const IntentLocks& locks);
  // Returns false if the expiry of `session` must be postponed, because it conflicts with an intent lock.
  bool AdmitExpiry(std::int64_t session);
  void DropReservationOf(const AttemptSpec& spec);
  // Returns and clears the attempt or reservation that the last refused command may wait for.
  std::optional<AttemptId> TakeBlocker() { return std::exchange(blocker_, std::nullopt); }

  // ---- Reads
  //
  // Returns the prepared attempts that `query` must wait for. A linearizable read waits for the attempts that lock its
  // keys exclusively when it arrives, because they may be committed already.
  std::vector<AttemptId> BlockersOf(const Identity& identity, const Query& query) const;
  // Returns true while `blocker`, which is an attempt or a reservation, is still prepared or in place.
  bool IsBlocking(const AttemptId& blocker) const;
  Status LockedError(const AttemptId& intent) const;
  // Answers a PartReadRequest or a Precheck.
  Result<PartReply> AnswerQuery(const Identity& identity, const PartQuery& query, store::ReadSet* reads) const;

  // Returns true if another space may still need this space's state to learn the outcome of a transaction.
  bool is_needed_for_recovery() const;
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

// Applies the writes of `branch` in one revision, and stores the outcome. Returns the space's revision.
Revision CommitBranch(const AttemptSpec& spec, const Branch& branch, bool succeeded, bool compares_hold,
                      const Execution& run);

}  // namespace quorate::coord::cross_space
