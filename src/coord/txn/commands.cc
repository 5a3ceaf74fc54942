#include "coord/txn/commands.h"

#include <utility>

#include "coord/execution.h"
#include "coord/fields.h"
#include "coord/plan.h"
#include "coord/txn/errors.h"
#include "coord/txn/participant.h"

namespace quorate::coord {
namespace cross_space {
namespace {

PartActionResult FinishPart(const Intent& intent, ParticipantState final_state, const Execution& run) {
  PartActionResult result{final_state};
  if (IsCommitted(final_state.stage)) {
    const bool compares_hold = intent.state.compares_hold;
    const bool success =
        QUORATE_BUG(cross_space_own_compares_choose) ? compares_hold : final_state.stage == Stage::kCommittedSuccess;
    result.revision = CommitBranch(intent.spec, success ? intent.success : intent.failure, success, compares_hold, run);
  } else {
    run.changes.TakeOriginOf(TransactionNameOf(intent.spec));
  }
  Intents& intents = run.state.participant->intents();
  const AttemptSpec& spec = intent.spec;
  if (spec.mode == CommitMode::kByLedger) {
    intents.Erase(spec.attempt);  // The ledger keeps the outcome, so no resolver reads it here.
  } else {
    intents.Put({{spec.attempt, spec.mode, spec.groups}, final_state, run.index, 0, result.revision});
  }
  return result;
}

PartActionResult ApplyPartAction(const PartAction& part_action, const Execution& run) {
  Intents& intents = run.state.participant->intents();
  const Intent* intent = part_action.ledger_id.empty() ? intents.Find(part_action.attempt)
                                                       : intents.FindByTransactionId(part_action.ledger_id);
  if (intent == nullptr && !part_action.ledger_id.empty()) return {{Stage::kForgotten}};
  const ParticipantState before = intent == nullptr ? intents.StateOf(part_action.attempt) : intent->state;
  const ParticipantState after = NextState(before, part_action.action);
  if (after == before) return {after, intent == nullptr ? 0 : intent->revision};
  if (after.stage == Stage::kForgotten) {
    intents.Forget(part_action.attempt);
  } else if (intent == nullptr) {
    intents.Put({{part_action.attempt}, after, run.index});
  } else if (after.stage == Stage::kPrepared) {
    Intent sealed = *intent;
    sealed.state = after;
    intents.Put(std::move(sealed));
  } else {
    return FinishPart(*intent, after, run);
  }
  return {after};
}

}  // namespace
}  // namespace cross_space

void EncodeBody(const PreparePart& part, Writer* out) {
  EncodeField(part.spec, out);
  EncodeBody(*part.request, out);
  EncodeField(part.unchanged, out);
}

void DecodeBody(BodyReader* in, PreparePart* part) {
  auto request = std::make_shared<TxnRequest>();
  DecodeField(in, &part->spec);
  DecodeBody(in, request.get());
  DecodeField(in, &part->unchanged);
  part->request = std::move(request);
}

void AddKeyAccesses(const PreparePart& part, KeyAccesses* accesses) {
  AddKeyAccesses(*part.request, accesses);
  for (const UnchangedRange& range : part.unchanged) accesses->Reads(range.key, range.end);
}

std::uint64_t AddsBytes(const PreparePart& part) {
  return AddsBytes(*part.request);
}

Result<PartReply> Execute(const ApplyPartActions& command, const Execution& run) {
  const auto actions = cross_space::Decode<std::vector<cross_space::PartAction>>(command.actions);
  if (!actions) return errors::MalformedPartMessage();
  std::vector<cross_space::PartActionResult> results;
  results.reserve(actions->size());
  for (const cross_space::PartAction& part_action : *actions)
    results.push_back(cross_space::ApplyPartAction(part_action, run));
  return PartReply{cross_space::Encode(results)};
}

Result<PartReply> Execute(const ForgetOutcomes& forget, const Execution& run) {
  run.state.participant->outcomes().Forget(forget.before_ms);
  return PartReply{};
}

Result<PartReply> Execute(const SetPrepareGate& gate, const Execution& run) {
  cross_space::Reservations& reservations = run.state.participant->reservations();
  if (gate.closed_ms != 0) {
    RETURN_IF_ERROR(reservations.CloseGate(gate.id, run.now_ns(), gate.closed_ms));
  } else if (!reservations.OpenGate(gate.id)) {
    return Status(StatusCode::kAborted, "quorate: it took too long: transactions have gone on meanwhile");
  }
  return PartReply{};
}

}  // namespace quorate::coord
