#include "spaces/txn/attempt_driver.h"

namespace quorate::spaces::cross_space {

void AttemptDriver::Advance() {
  for (const txn::Attempt::Request& request : attempt_.TakeRequests()) Send(request);
  if ((attempt_.outcome() || attempt_.done()) && !std::exchange(outcome_reported_, true)) {
    OnOutcome(attempt_.outcome().value_or(Stage::kForgotten));
  }
  if (attempt_.done() && !std::exchange(finish_reported_, true)) OnFinished();
}

void AttemptDriver::Send(const txn::Attempt::Request& request) {
  using Problem = txn::Attempt::RequestError;
  const GroupId group = terms_.groups[request.participant];
  if (request.action.type == Action::Type::kPrepare) return Prepare(request);
  if (request.action.type == Action::Type::kForget) return outbox_.Forget(group, terms_.attempt);
  outbox_.Send(group, {terms_.attempt, request.action}, IsUrgent(),
               [this, self = shared_from_this(), request](const Result<PartActionResult>& result) {
                 if (result.ok()) {
                   if (IsCommitted(result->state.stage)) OnCommitted(request.participant, result->revision);
                   attempt_.OnReply(request, result->state);
                 } else {
                   attempt_.OnReply(request, IsDeleted(result.status()) ? Problem::kSpaceDeleted : Problem::kNoReply);
                 }
                 Advance();
               });
}

}  // namespace quorate::spaces::cross_space
