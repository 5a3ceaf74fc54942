#include "coord/txn/participant.h"

#include <algorithm>

#include "base/crc32c.h"
#include "coord/execution.h"
#include "coord/txn/errors.h"
#include "coord/txn/required_locks.h"

namespace quorate::coord::cross_space {
namespace {

std::string ReservationNameOf(const AttemptSpec& spec) {
  return "t" + spec.id;
}

// An ordinary command has no id, so its reservation is named after a hash of its first lock. If two commands get the
// same name, one of them at worst loses its place in the order.
std::string ReservationNameOf(const IntentLocks& locks) {
  return "p" + std::to_string(ExtendCrc32c(Crc32c(locks.front().key), locks.front().end));
}

std::optional<AttemptSpec> DecodeSpecOf(const CommandBody& body) {
  const auto* part = std::get_if<PreparePart>(&body);
  return part == nullptr ? std::nullopt : Decode<AttemptSpec>(part->spec);
}

}  // namespace

Participant::Participant(State& state)
    : state_(state), intents_(state.tables), reservations_(state.tables), outcomes_(state.tables, *state.buffer) {
  state.tables.Scan(store::Table::kIntent, [&](std::string_view key, std::string_view row) {
    if (!reservations_.Load(key, row) && !intents_.Load(key, row)) state.tables.Damaged("the table of transactions");
  });
}

std::uint64_t Participant::now_ns() const {
  return state_.cluster_time.applied();
}

bool Participant::CanExecute(const CommandBody& body, const Outcomes::LoadCallback& on_loaded) {
  if (std::holds_alternative<ForgetOutcomes>(body)) return outcomes_.CanForget(on_loaded);
  const std::optional<AttemptSpec> spec = DecodeSpecOf(body);
  return !spec || outcomes_.CanFind(*spec, on_loaded);
}

bool Participant::IsRetry(const CommandBody& body) const {
  const std::optional<AttemptSpec> spec = DecodeSpecOf(body);
  if (!spec) return false;
  const Result<std::optional<StoredOutcome>> stored = outcomes_.Find(*spec);
  return !stored.ok() || stored->has_value() || intents_.FindByTransactionId(spec->id) != nullptr;
}

bool Participant::ExceedsOutcomeQuota(const CommandBody& body, std::uint64_t quota_bytes) const {
  return outcomes_.bytes() >= quota_bytes && DecodeSpecOf(body).value_or(AttemptSpec()).id_time_ms != 0;
}

void Participant::CheckIsRetry(const CommandBody& body, std::function<void(bool)> done) const {
  const AttemptSpec spec = DecodeSpecOf(body).value_or(AttemptSpec());
  intents_.FindByTransactionId(spec.id) != nullptr ? done(true) : outcomes_.CheckKnown(spec, std::move(done));
}

Status Participant::AdmitOrdinaryCommand(const CommandBody& body) {
  reservations_.DropExpired(now_ns());
  const IntentLocks locks = RequiredLocks(state_, body);
  return locks.empty() || QUORATE_BUG(cross_space_write_ignores_intent_lock) ? Status() : Admit(locks);
}

Status Participant::Admit(const IntentLocks& locks) {
  const std::vector<AttemptId> holders = intents_.lock_index().FindConflicts(locks);
  if (holders.empty()) {
    if (!reservations_.empty()) reservations_.Drop(ReservationNameOf(locks));
    return {};
  }
  reservations_.Reserve(ReservationNameOf(locks), locks, now_ns());
  blocker_ = holders.back();
  return LockedError(holders.back());
}

bool Participant::AdmitExpiry(std::int64_t session) {
  return !state_.sessions.IsOverdue(session, now_ns()) || Admit(RequiredLocksForSessionEnd(state_, session)).ok();
}

Status Participant::AdmitPart(const AttemptSpec& spec, const IntentLocks& locks) {
  if (idle()) return {};
  if (spec.mode == CommitMode::kSingleSpace) return Admit(locks);
  if (intents_.full()) return errors::TooManyRequests();
  if (const auto gate = reservations_.ClosedGate(); gate && !QUORATE_BUG(cross_space_backup_gate_stays_open)) {
    // A part waits at the gate only in its first space. In a later space it would keep the locks that the backup is
    // waiting for.
    const GroupId first = spec.groups[FirstParticipantIndex(spec, state_.level.now() >= kDefaultLastLevel)];
    if (spec.may_wait && first == state_.admission.group()) blocker_ = gate;
    return errors::Blocked("transactions across spaces wait for a backup to begin");
  }
  const std::vector<AttemptId> holders = intents_.lock_index().FindConflicts(locks);
  const auto earlier = reservations_.empty()
                           ? std::nullopt
                           : reservations_.FindEarlierConflict(ReservationNameOf(spec), locks, now_ns());
  if (holders.empty() && !earlier) {
    DropReservationOf(spec);
    return {};
  }
  if (spec.may_wait) {
    reservations_.Reserve(ReservationNameOf(spec), locks, now_ns());
    blocker_ = earlier ? *earlier : holders.back();
  }
  return holders.empty() ? errors::Blocked("others have waited longer for these keys") : LockedError(holders.back());
}

void Participant::DropReservationOf(const AttemptSpec& spec) {
  if (!reservations_.empty()) reservations_.Drop(ReservationNameOf(spec));
}

bool Participant::IsBlocking(const AttemptId& blocker) const {
  return blocker.node ? intents_.StateOf(blocker).stage == Stage::kPrepared : reservations_.Has(blocker);
}

Status Participant::LockedError(const AttemptId& intent) const {
  const std::string& id = intents_.Find(intent)->spec.id;
  return errors::LockedBy(id.substr(0, id.find('/')));  // The id of a ledger part ends in "/" and the attempt number.
}

bool Participant::is_needed_for_recovery() const {
  return std::ranges::any_of(intents_.all(),
                             [](const auto& entry) { return entry.second.state.stage != Stage::kAborted; });
}

Revision CommitBranch(const AttemptSpec& spec, const Branch& branch, bool succeeded, bool compares_hold,
                      const Execution& run) {
  store::Keyspace& keys = run.keys();
  Sessions& sessions = run.state.sessions;
  const auto erase = [&](std::string_view key) {
    if (keys.Delete(key)) sessions.Detach(key);
  };
  const std::string name = TransactionNameOf(spec);
  const Origin origin = run.changes.TakeOriginOf(name);
  const Revision revision = keys.revision() + 1;
  const auto record = [&](const char* operation, const std::string& key, const std::string& end, std::int64_t count) {
    run.changes.Add({kKeyKind, operation, key, "transaction " + name, revision, end, count, origin});
  };
  run.state.timeline->Begin();
  for (const Change& change : branch.changes) {
    if (change.erases) {
      const std::int64_t deleted = keys.DeleteRange(change.key, change.value_or_end,
                                                    [&sessions](std::string_view key) { sessions.Detach(key); });
      if (deleted != 0) record("delete", change.key, change.value_or_end, deleted);
    } else if (change.lease != 0 && !sessions.Exists(change.lease)) {
      if (run.changes.wants_all_writes() && keys.Exists(change.key)) record("expire", change.key, {}, 0);
      erase(change.key);  // The session ended with its lock ticket. Act as if that happened just after this put.
    } else {
      keys.Put(change.key, Bytes::Copy(change.value_or_end), change.lease);
      sessions.Attach(change.key, change.lease);
      if (run.changes.wants_all_writes()) record("put", change.key, {}, 0);
    }
  }
  run.CommitKeys();
  StoredOutcome outcome{spec.digest, succeeded, compares_hold, keys.revision(), branch.responses};
  const bool involves_others = spec.mode != CommitMode::kSingleSpace || spec.groups.front() != run.envelope.group;
  if (involves_others && run.state.level.now() >= kParticipantsLevel) {
    outcome.attempt = spec.attempt;
    outcome.groups = spec.groups;
  }
  run.state.participant->outcomes().Add(spec, outcome);
  return keys.revision();
}

}  // namespace quorate::coord::cross_space
