#include "txn/cross_space/attempt.h"

#include <bit>

namespace quorate::txn {

Attempt::Attempt(std::size_t participant_count, bool classic)
    : participants_(static_cast<ParticipantMask>((std::uint64_t{1} << participant_count) - 1)), classic_(classic) {}

Attempt Attempt::ForCoordinator(std::size_t participant_count, bool classic, bool in_order, std::size_t first) {
  Attempt attempt(participant_count, classic);
  attempt.first_participant_ = static_cast<std::uint8_t>(first);
  attempt.StartRound(Phase::kPreparing, Action::Type::kPrepare,
                     in_order ? ParticipantMask{1} << first : attempt.participants_);
  return attempt;
}

// Classic mode presumes an abort, unless participant 0 has already logged a commit.
Attempt Attempt::ForResolver(std::size_t participant_count, bool classic) {
  Attempt attempt(participant_count, classic);
  classic ? attempt.StartRound(Phase::kDeciding, Action::Type::kFinish, 1)
          : attempt.StartRound(Phase::kInquiring, Action::Type::kResolve, attempt.participants_);
  return attempt;
}

void Attempt::StartRound(Phase phase, Action::Type type, ParticipantMask targets, Stage outcome) {
  targets &= ~deleted_spaces_;
  phase_ = targets == 0 ? Phase::kDone : phase;
  ++round_;
  tally_ = {};
  Send({type, outcome, deleted_spaces_}, targets);
}

void Attempt::Send(Action action, ParticipantMask targets) {
  if (!done()) tally_.awaited |= targets;
  for (; targets != 0; targets &= targets - 1)
    requests_.push_back({round_, static_cast<std::uint8_t>(std::countr_zero(targets)), action});
}

bool Attempt::MarkReplied(const Request& request) {
  const ParticipantMask bit = ParticipantMask{1} << request.participant;
  if (request.round != round_ || (tally_.awaited & bit) == 0) return false;
  tally_.awaited &= ~bit;
  return true;
}

void Attempt::OnReply(const Request& request, const ParticipantState& state) {
  if (!MarkReplied(request)) return;
  if (IsInquiring() && state.stage != Stage::kPrepared) return Finish(state.stage, participants_);
  if (IsInquiring() && (state.deleted_spaces & ~deleted_spaces_) != 0)
    return ExcludeDeletedSpaces(state.deleted_spaces);
  const ParticipantMask bit = ParticipantMask{1} << request.participant;
  if (state.stage == Stage::kPrepared) {
    tally_.prepared |= bit;
    tally_.compares_hold &= state.compares_hold;
    tally_.can_run_success &= state.can_run_success;
    tally_.can_run_failure &= state.can_run_failure;
    tally_.sealed &= state.sealed;
  }
  if (IsCommitted(state.stage)) tally_.committed |= bit;
  if (state.stage == Stage::kAborted) tally_.aborted |= bit;
  Advance();
}

void Attempt::OnReply(const Request& request, RequestError error) {
  if (!MarkReplied(request)) return;
  const ParticipantMask bit = ParticipantMask{1} << request.participant;
  if (phase_ == Phase::kPreparing) {
    (error == RequestError::kRefused ? tally_.refused : tally_.no_reply) |= bit;
  } else if (error != RequestError::kSpaceDeleted) {
    tally_.no_reply |= bit;
  } else if (IsInquiring()) {
    return ExcludeDeletedSpaces(bit);
  }
  Advance();
}

void Attempt::Advance() {
  if (tally_.awaited != 0) return;
  if (phase_ == Phase::kPreparing) return OnPrepareRoundDone();
  phase_ == Phase::kFinishing ? OnFinishRoundDone() : OnInquiryRoundDone();
}

Attempt::Stage Attempt::OutcomeFromVotes() const {
  if (tally_.compares_hold) return tally_.can_run_success ? Stage::kCommittedSuccess : Stage::kAborted;
  return tally_.can_run_failure ? Stage::kCommittedFailure : Stage::kAborted;
}

void Attempt::OnPrepareRoundDone() {
  const ParticipantMask maybe_prepared = tally_.prepared | tally_.no_reply;
  if (tally_.refused != 0) return Finish(Stage::kAborted, maybe_prepared);
  if (tally_.no_reply != 0) {
    const bool safe_to_abort =
        classic_ || maybe_prepared != participants_ || QUORATE_BUG(cross_space_coordinator_aborts_without_a_vote);
    return safe_to_abort ? Finish(Stage::kAborted, maybe_prepared)
                         : StartRound(Phase::kInquiring, Action::Type::kWithdraw, participants_);
  }
  if (maybe_prepared != participants_) {
    const int next = (first_participant_ + std::popcount(maybe_prepared)) % std::popcount(participants_);
    return Send({Action::Type::kPrepare}, ParticipantMask{1} << next);
  }
  if (!classic_ || QUORATE_BUG(cross_space_classic_skips_its_decision))
    return Finish(OutcomeFromVotes(), participants_);
  StartRound(Phase::kDeciding, Action::Type::kFinish, 1, OutcomeFromVotes());
}

// Every participant that replied is prepared. Votes are sealed only after all participants have replied. Until then,
// the coordinator can still release the locks in the other spaces while one space has no quorum.
void Attempt::OnInquiryRoundDone() {
  if (tally_.no_reply != 0 && QUORATE_BUG(cross_space_resolver_presumes_abort))
    return Finish(Stage::kAborted, participants_);
  if (tally_.no_reply != 0) return StartRound(Phase::kDone, Action::Type::kForget, 0);
  if (!tally_.sealed) return StartRound(Phase::kInquiring, Action::Type::kSeal, participants_);
  Finish(deleted_spaces_ != 0 ? Stage::kAborted : OutcomeFromVotes(), participants_);
}

// The vote of a deleted space is lost. The new seal names the deleted spaces, so the other participants ignore a
// delayed kFinish that was based on the lost vote.
void Attempt::ExcludeDeletedSpaces(ParticipantMask deleted) {
  deleted_spaces_ |= deleted;
  StartRound(Phase::kInquiring, Action::Type::kSeal, participants_);
}

void Attempt::Finish(Stage outcome, ParticipantMask targets) {
  outcome_ = outcome;
  StartRound(Phase::kFinishing, Action::Type::kFinish, targets, IsCommitted(outcome) ? outcome : Stage::kAborted);
}

void Attempt::OnFinishRoundDone() {
  const bool finished_everywhere =
      (tally_.no_reply | tally_.prepared) == 0 || QUORATE_BUG(cross_space_outcome_forgotten_early);
  StartRound(Phase::kDone, Action::Type::kForget, tally_.aborted | (finished_everywhere ? tally_.committed : 0));
}

}  // namespace quorate::txn
