// Applies PreparePart, which casts this space's vote. An error is a "no" vote. It stores no intent, because the same
// command is never applied twice and so cannot vote "yes" later.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/time_units.h"
#include "coord/execution.h"
#include "coord/kv/commands.h"
#include "coord/txn/dry_run.h"
#include "coord/txn/errors.h"
#include "coord/txn/participant.h"
#include "coord/txn/required_locks.h"

namespace quorate::coord {
namespace cross_space {
namespace {

constexpr std::size_t kStoredResponseBytesMax = 64 << 10;
constexpr std::size_t kIdBytesMax = 64;

bool IsValidSpec(const AttemptSpec& spec) {
  return spec.attempt.node && spec.mode >= CommitMode::kSingleSpace && spec.mode <= CommitMode::kByLedger &&
         !spec.groups.empty() && spec.groups.size() <= std::numeric_limits<ParticipantMask>::digits &&
         spec.id.size() <= kIdBytesMax && spec.id_time_ms <= std::numeric_limits<std::int64_t>::max();
}

DryRunResult DryRunWithFencing(const TxnRequest& request, bool succeeded, const Execution& run) {
  DryRunResult dry_run = DryRun(run.state, request, succeeded, nullptr);
  if (!dry_run.refusal.ok() || !run.state.fencing.AppliesTo(run.envelope)) return dry_run;
  WriteSet writes{{}, dry_run.fences};
  for (const Change& change : dry_run.branch.changes) {
    writes.ranges.emplace_back(change.key, change.erases ? change.value_or_end : std::string_view());
  }
  // Other parts rely on the envelope's tokens, so check them even without writes. The empty key overlaps no guard.
  if (writes.ranges.empty()) writes.ranges.emplace_back();
  if (Status fence_status = run.state.fencing.Admit(run.envelope, std::move(writes)); !fence_status.ok())
    return {std::move(fence_status)};
  return dry_run;
}

Branch BranchToStore(DryRunResult dry_run, const AttemptSpec& spec) {
  if (spec.id_time_ms == 0 || dry_run.branch.responses.size() > kStoredResponseBytesMax)
    return {std::move(dry_run.branch.changes)};
  return std::move(dry_run.branch);
}

Vote VoteFromOutcome(const StoredOutcome& stored, bool repeated) {
  Vote vote{.state = {stored.succeeded ? Stage::kCommittedSuccess : Stage::kCommittedFailure, stored.compares_hold},
            .repeated = repeated,
            .revision = stored.revision};
  (stored.succeeded ? vote.success : vote.failure).responses = stored.responses;
  return vote;
}

Result<Vote> CommitSingleSpace(const AttemptSpec& spec, const TxnRequest& request, bool compares_hold,
                               const Execution& run) {
  DryRunResult dry_run = DryRunWithFencing(request, compares_hold, run);
  RETURN_IF_ERROR(dry_run.refusal);
  StoredOutcome outcome{spec.digest, compares_hold, compares_hold, 0, dry_run.branch.responses};
  outcome.revision = CommitBranch(spec, BranchToStore(std::move(dry_run), spec), compares_hold, compares_hold, run);
  return VoteFromOutcome(outcome, false);
}

// Returns true if the part's compares fail whatever is written later, and its failure branch is empty. Such a part
// needs no locks on keys. Under contention most parts are like this, and they must not block the one that can succeed.
bool IsCertainToFail(const AttemptSpec& spec, const PreparePart& part, const store::Keyspace& keys) {
  const auto changed = [&keys](const UnchangedRange& range) {
    return range.since < keys.revision() && keys.ChangedSince(range.key, range.end, range.since);
  };
  return part.request->failure.empty() && (spec.compares_failed || std::ranges::any_of(part.unchanged, changed));
}

Result<Vote> PrepareNewPart(AttemptSpec spec, const PreparePart& part, const Execution& run) {
  Participant& participant = *run.state.participant;
  RETURN_IF_ERROR(CheckPart(run.state, part));
  const bool compares_hold = !spec.compares_failed && ComparesOfPartHold(run.state, part, nullptr);
  IntentLocks locks = RequiredLocks(run.state, part, run.envelope.fences, compares_hold);
  if (!compares_hold && IsCertainToFail(spec, part, run.keys())) {
    std::erase_if(locks, [](const IntentLock& lock) { return lock.target == IntentLock::Target::kKeys; });
  }
  locks.push_back({IntentLock::Target::kTransactionId, true, spec.id});
  RETURN_IF_ERROR(participant.AdmitPart(spec, locks));
  if (spec.mode == CommitMode::kSingleSpace) return CommitSingleSpace(spec, *part.request, compares_hold, run);

  DryRunResult success = compares_hold ? DryRunWithFencing(*part.request, true, run) : DryRunResult();
  DryRunResult failure = DryRunWithFencing(*part.request, false, run);
  Vote vote = MakeVote(compares_hold, success, failure, run.keys().revision());
  if (spec.mode == CommitMode::kByLedger && !vote.state.can_run_success) return vote;
  if (QUORATE_BUG(cross_space_read_lock_dropped))
    std::erase_if(locks, [](const IntentLock& lock) { return !lock.exclusive; });
  if (QUORATE_BUG(cross_space_one_id_at_two_members)) locks.pop_back();
  Intent intent{.state = vote.state,
                .index = run.index,
                .since_ms = NsToMs(run.envelope.wall_time_ns),
                .locks = std::move(locks),
                .success = BranchToStore(std::move(success), spec),
                .failure = BranchToStore(std::move(failure), spec)};
  const auto is_recorded = [&run](const Change& change) { return change.erases || run.changes.wants_all_writes(); };
  if (std::ranges::any_of(intent.success.changes, is_recorded) ||
      std::ranges::any_of(intent.failure.changes, is_recorded))
    run.changes.AddPrepare(TransactionNameOf(spec), run.envelope);
  intent.spec = std::move(spec);
  participant.intents().Put(std::move(intent));
  return vote;
}

Result<Vote> CastVote(const PreparePart& part, const Execution& run) {
  std::optional<AttemptSpec> spec = Decode<AttemptSpec>(part.spec);
  if (!spec || !IsValidSpec(*spec) || run.envelope.force) return errors::MalformedPartMessage();
  Participant& participant = *run.state.participant;
  const Intents& intents = participant.intents();
  const Result<std::optional<StoredOutcome>> stored = participant.outcomes().Find(*spec);
  if (!stored.ok() || stored->has_value()) {
    participant.DropReservationOf(*spec);
    RETURN_IF_ERROR(stored.status());
    return VoteFromOutcome(**stored, true);
  }
  if (spec->mode == CommitMode::kByLedger) {
    if (const Intent* before = intents.FindByTransactionId(spec->id)) {
      if (before->spec.digest != spec->digest) return errors::TransactionIdReused(spec->id);
      return Vote{.state = before->state, .success = {.responses = before->success.responses}};
    }
  } else if (spec->mode != CommitMode::kSingleSpace && !MayPrepare(intents.StateOf(spec->attempt).stage)) {
    return errors::AttemptTimedOut();
  }
  return PrepareNewPart(*std::move(spec), part, run);
}

}  // namespace
}  // namespace cross_space

bool MayBeLong(const PreparePart& part) {
  return !part.unchanged.empty() || MayBeLong(*part.request);
}

void Need(const PreparePart& part, const State& state, store::ReadSet* reads) {
  const TxnRequest& request = *part.request;
  const auto is_blind_put = [](const RequestOp& op) {
    const auto* put = std::get_if<PutRequest>(&op);
    return put != nullptr && !MayReadValues(*put);
  };
  const bool compares_values = std::ranges::count(request.compares, Compare::Target::kValue, &Compare::target) != 0;
  if (!compares_values && std::ranges::all_of(request.success, is_blind_put) &&
      std::ranges::all_of(request.failure, is_blind_put))
    return;
  if (!cross_space::CheckPart(state, part).ok()) return;
  reads->retain_cache_hits = true;
  if (cross_space::ComparesOfPartHold(state, part, reads)) cross_space::DryRun(state, request, true, reads);
  cross_space::DryRun(state, request, false, reads);
}

Result<PartReply> Execute(const PreparePart& part, const Execution& run) {
  ASSIGN_OR_RETURN(const cross_space::Vote vote, cross_space::CastVote(part, run));
  return PartReply{cross_space::Encode(vote)};
}

}  // namespace quorate::coord
