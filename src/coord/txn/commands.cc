#include "coord/txn/commands.h"

#include <utility>

#include "coord/execution.h"
#include "coord/fields.h"
#include "coord/plan.h"
#include "coord/txn/participant.h"
#include "coord/txn/texts.h"

namespace quorate::coord {
namespace across {
namespace {

Settled EndPart(const Intent& intent, ParticipantState end, const Execution& run) {
  Settled settled{end};
  if (IsCommitted(end.stage)) {
    const bool compares_hold = intent.state.compares_hold;
    const bool first = QUORATE_BUG(across_own_compares_choose) ? compares_hold : end.stage == Stage::kFirst;
    settled.revision = CommitBranch(intent.spec, first ? intent.first : intent.second, first, compares_hold, run);
  }
  Intents& intents = run.state.participant->intents();
  const AttemptSpec& spec = intent.spec;
  if (spec.mode == CommitMode::kRecord) {
    intents.Erase(spec.attempt);  // nobody learns the outcome from here
  } else {
    intents.Put({{spec.attempt, spec.mode, spec.groups}, end, run.index, 0, settled.revision});
  }
  return settled;
}

Settled ApplyPartAction(const Step& step, const Execution& run) {
  Intents& intents = run.state.participant->intents();
  const Intent* intent = step.record.empty() ? intents.Find(step.attempt) : intents.HolderOf(step.record);
  if (intent == nullptr && !step.record.empty()) return {{Stage::kForgotten}};
  const ParticipantState before = intent == nullptr ? intents.StateOf(step.attempt) : intent->state;
  const ParticipantState after = After(before, step.move);
  if (after == before) return {after, intent == nullptr ? 0 : intent->revision};
  if (after.stage == Stage::kForgotten) {
    intents.Forget(step.attempt);
  } else if (intent == nullptr) {
    intents.Put({{step.attempt}, after, run.index});
  } else if (after.stage == Stage::kPrepared) {
    Intent sealed = *intent;
    sealed.state = after;
    intents.Put(std::move(sealed));
  } else {
    return EndPart(*intent, after, run);
  }
  return {after};
}

}  // namespace
}  // namespace across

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

void AddTouches(const PreparePart& part, Touches* touches) {
  AddTouches(*part.request, touches);
  for (const Unchanged& range : part.unchanged) touches->Reads(range.key, range.end);
}

std::uint64_t AddsBytes(const PreparePart& part) {
  return AddsBytes(*part.request);
}

Result<PartReply> Execute(const ApplyPartActions& command, const Execution& run) {
  const auto steps = across::Decode<std::vector<across::Step>>(command.steps);
  if (!steps) return errors::NoPartMessage();
  std::vector<across::Settled> all;
  all.reserve(steps->size());
  for (const across::Step& step : *steps) all.push_back(across::ApplyPartAction(step, run));
  return PartReply{across::Encode(all)};
}

Result<PartReply> Execute(const ForgetOutcomes& forget, const Execution& run) {
  run.state.participant->outcomes().Forget(forget.before_ms);
  return PartReply{};
}

Result<PartReply> Execute(const SetGate& gate, const Execution& run) {
  across::Reservations& reservations = run.state.participant->reservations();
  if (gate.closed_ms != 0) {
    RETURN_IF_ERROR(reservations.Close(gate.id, run.now_ns(), gate.closed_ms));
  } else if (!reservations.Open(gate.id)) {
    return Status(StatusCode::kAborted, "quorate: it took too long: transactions have gone on meanwhile");
  }
  return PartReply{};
}

}  // namespace quorate::coord
