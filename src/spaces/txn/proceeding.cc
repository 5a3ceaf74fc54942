#include "spaces/txn/proceeding.h"

namespace quorate::fleet::across {

void Proceeding::GoOn() {
  for (const txn::Attempt::Request& request : attempt_.TakeRequests()) Send(request);
  if ((attempt_.outcome() || attempt_.over()) && !std::exchange(outcome_reported_, true)) {
    OnOutcome(attempt_.outcome().value_or(Stage::kForgotten));
  }
  if (attempt_.over() && !std::exchange(finish_reported_, true)) OnOver();
}

void Proceeding::Send(const txn::Attempt::Request& request) {
  using Problem = txn::Attempt::RequestError;
  const GroupId group = terms_.groups[request.place];
  if (request.move.verb == Move::Verb::kPrepare) return Prepare(request);
  if (request.move.verb == Move::Verb::kForget) return outbox_.Forget(group, terms_.attempt);
  outbox_.Send(group, {terms_.attempt, request.move}, IsUrgent(),
               [this, self = shared_from_this(), request](const Result<Settled>& settled) {
                 if (settled.ok()) {
                   if (IsCommitted(settled->state.stage)) OnCommitted(request.place, settled->revision);
                   attempt_.On(request, settled->state);
                 } else {
                   attempt_.On(request, IsDeleted(settled.status()) ? Problem::kLost : Problem::kSilent);
                 }
                 GoOn();
               });
}

}  // namespace quorate::fleet::across
