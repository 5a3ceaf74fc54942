#include "txn/cross_space/attempt.h"

#include <bit>

namespace quorate::txn {

Attempt::Attempt(std::size_t places, bool classic)
    : all_(static_cast<Places>((std::uint64_t{1} << places) - 1)), classic_(classic) {}

Attempt Attempt::ForCoordinator(std::size_t places, bool classic, bool in_order, std::size_t first) {
  Attempt attempt(places, classic);
  attempt.first_ = static_cast<std::uint8_t>(first);
  attempt.Begin(Phase::kPreparing, Move::Verb::kPrepare, in_order ? Places{1} << first : attempt.all_);
  return attempt;
}

// The classic way presumes an abort, unless the first space has logged otherwise.
Attempt Attempt::ForResolver(std::size_t places, bool classic) {
  Attempt attempt(places, classic);
  classic ? attempt.Begin(Phase::kDeciding, Move::Verb::kFinish, 1)
          : attempt.Begin(Phase::kAsking, Move::Verb::kResolve, attempt.all_);
  return attempt;
}

void Attempt::Begin(Phase phase, Move::Verb verb, Places to, Stage outcome) {
  to &= ~lost_;
  phase_ = to == 0 ? Phase::kOver : phase;
  ++round_;
  tally_ = {};
  Send({verb, outcome, lost_}, to);
}

void Attempt::Send(Move move, Places to) {
  if (!over()) tally_.awaited |= to;
  for (; to != 0; to &= to - 1) requests_.push_back({round_, static_cast<std::uint8_t>(std::countr_zero(to)), move});
}

bool Attempt::IsAwaited(const Request& request) {
  const Places place = Places{1} << request.place;
  if (request.round != round_ || (tally_.awaited & place) == 0) return false;
  tally_.awaited &= ~place;
  return true;
}

void Attempt::On(const Request& request, const ParticipantState& state) {
  if (!IsAwaited(request)) return;
  if (IsInquiring() && state.stage != Stage::kPrepared) return Finish(state.stage, all_);
  if (IsInquiring() && (state.lost & ~lost_) != 0) return DoWithout(state.lost);
  const Places place = Places{1} << request.place;
  if (state.stage == Stage::kPrepared) {
    tally_.prepared |= place;
    tally_.compares_hold &= state.compares_hold;
    tally_.can_first &= state.can_first;
    tally_.can_second &= state.can_second;
    tally_.sealed &= state.sealed;
  }
  if (IsCommitted(state.stage)) tally_.committed |= place;
  if (state.stage == Stage::kAborted) tally_.aborted |= place;
  GoOn();
}

void Attempt::On(const Request& request, RequestError error) {
  if (!IsAwaited(request)) return;
  const Places place = Places{1} << request.place;
  if (phase_ == Phase::kPreparing) {
    (error == RequestError::kRefused ? tally_.refused : tally_.silent) |= place;
  } else if (error != RequestError::kLost) {
    tally_.silent |= place;
  } else if (IsInquiring()) {
    return DoWithout(place);
  }
  GoOn();
}

void Attempt::GoOn() {
  if (tally_.awaited != 0) return;
  if (phase_ == Phase::kPreparing) return AfterPrepares();
  phase_ == Phase::kFinishing ? AfterFinishing() : AfterAsking();
}

Attempt::Stage Attempt::ByTheVotes() const {
  if (tally_.compares_hold) return tally_.can_first ? Stage::kFirst : Stage::kAborted;
  return tally_.can_second ? Stage::kSecond : Stage::kAborted;
}

void Attempt::AfterPrepares() {
  const Places maybe_prepared = tally_.prepared | tally_.silent;
  if (tally_.refused != 0) return Finish(Stage::kAborted, maybe_prepared);
  if (tally_.silent != 0) {
    const bool nobody_commits = classic_ || maybe_prepared != all_ || QUORATE_BUG(across_asker_aborts_by_itself);
    return nobody_commits ? Finish(Stage::kAborted, maybe_prepared) : Begin(Phase::kAsking, Move::Verb::kWithdraw, all_);
  }
  if (maybe_prepared != all_) {
    const int next = (first_ + std::popcount(maybe_prepared)) % std::popcount(all_);
    return Send({Move::Verb::kPrepare}, Places{1} << next);
  }
  if (!classic_ || QUORATE_BUG(across_classic_skips_its_decision)) return Finish(ByTheVotes(), all_);
  Begin(Phase::kDeciding, Move::Verb::kFinish, 1, ByTheVotes());
}

// All that have answered are prepared. A vote is sealed only when all are there: until then the asker can still free
// the keys of the others while one space has no quorum.
void Attempt::AfterAsking() {
  if (tally_.silent != 0 && QUORATE_BUG(across_resolver_presumes_abort)) return Finish(Stage::kAborted, all_);
  if (tally_.silent != 0) return Begin(Phase::kOver, Move::Verb::kForget, 0);
  if (!tally_.sealed) return Begin(Phase::kAsking, Move::Verb::kSeal, all_);
  Finish(lost_ != 0 ? Stage::kAborted : ByTheVotes(), all_);
}

// Its vote has gone with it. The others follow whichever of them has ended, or abort; the seal keeps off a Finish that
// is still on its way from who knew more.
void Attempt::DoWithout(Places lost) {
  lost_ |= lost;
  Begin(Phase::kAsking, Move::Verb::kSeal, all_);
}

void Attempt::Finish(Stage outcome, Places in) {
  outcome_ = outcome;
  Begin(Phase::kFinishing, Move::Verb::kFinish, in, IsCommitted(outcome) ? outcome : Stage::kAborted);
}

void Attempt::AfterFinishing() {
  const bool everywhere = (tally_.silent | tally_.prepared) == 0 || QUORATE_BUG(across_outcome_forgotten_early);
  Begin(Phase::kOver, Move::Verb::kForget, tally_.aborted | (everywhere ? tally_.committed : 0));
}

}  // namespace quorate::txn
