// The execution of PreparePart. A refusal is the vote "no": it leaves nothing, since no command is executed twice.
#include <algorithm>
#include <limits>
#include <utility>

#include "coord/execution.h"
#include "coord/txn/needs.h"
#include "coord/txn/participant.h"
#include "coord/txn/rehearsal.h"
#include "coord/txn/texts.h"

namespace quorate::coord {
namespace across {
namespace {

constexpr std::size_t kKeptResponsesMax = 64 << 10;
constexpr std::size_t kIdBytesMax = 64;

bool AreSound(const Terms& terms) {
  return terms.attempt.node && terms.way >= Way::kAlone && terms.way <= Way::kRecord && !terms.groups.empty() &&
         terms.groups.size() <= std::numeric_limits<Places>::digits && terms.id.size() <= kIdBytesMax &&
         terms.made_ms <= std::numeric_limits<std::int64_t>::max();
}

Rehearsed RehearseFenced(const TxnRequest& request, bool succeeded, const Execution& run) {
  Rehearsed rehearsed = Rehearse(run.state, request, succeeded, nullptr);
  if (!rehearsed.refusal.ok() || !run.state.fencing.Concerns(run.envelope)) return rehearsed;
  Writes writes{{}, rehearsed.shown};
  for (const Change& change : rehearsed.branch.changes) {
    writes.ranges.emplace_back(change.key, change.erases ? change.value_or_end : std::string_view());
  }
  // The other parts write under its tokens: they must hold. The empty key meets no guard.
  if (writes.ranges.empty()) writes.ranges.emplace_back();
  if (Status may = run.state.fencing.Admit(run.envelope, std::move(writes)); !may.ok()) return {std::move(may)};
  return rehearsed;
}

Branch ToKeep(Rehearsed rehearsed, const Terms& terms) {
  if (terms.made_ms == 0 || rehearsed.branch.responses.size() > kKeptResponsesMax)
    return {std::move(rehearsed.branch.changes)};
  return std::move(rehearsed.branch);
}

Vote VoteOfEnded(const KeptOutcome& kept, bool repeated) {
  Vote vote{.standing = {kept.succeeded ? Stage::kFirst : Stage::kSecond, kept.compares_hold},
            .repeated = repeated,
            .revision = kept.revision};
  (kept.succeeded ? vote.first : vote.second).responses = kept.responses;
  return vote;
}

Result<Vote> RunAlone(const Terms& terms, const TxnRequest& request, bool hold, const Execution& run) {
  Rehearsed rehearsed = RehearseFenced(request, hold, run);
  RETURN_IF_ERROR(rehearsed.refusal);
  KeptOutcome outcome{terms.digest, hold, hold, 0, rehearsed.branch.responses};
  outcome.revision = CommitBranch(terms, ToKeep(std::move(rehearsed), terms), hold, hold, run);
  return VoteOfEnded(outcome, false);
}

// Whatever anybody writes from now on, it fails and does nothing here. Where many want the same keys most are such, and
// must not stand in the way of the one that is not.
bool IsFutile(const Terms& terms, const PreparePart& part, const store::Keyspace& keys) {
  const auto overtaken = [&keys](const Unchanged& range) {
    return range.since < keys.revision() && keys.ChangedSince(range.key, range.end, range.since);
  };
  return part.request->failure.empty() && (terms.compares_failed || std::ranges::any_of(part.unchanged, overtaken));
}

Result<Vote> VoteAnew(Terms terms, const PreparePart& part, const Execution& run) {
  Participant& participant = *run.state.participant;
  RETURN_IF_ERROR(CheckPart(run.state, part));
  const bool hold = !terms.compares_failed && ComparesOfPartHold(run.state, part, nullptr);
  Holds needs = NeedsOf(run.state, part, run.envelope.fences, hold);
  if (!hold && IsFutile(terms, part, run.keys())) {
    std::erase_if(needs, [](const Hold& one) { return one.of == Hold::Of::kKeys; });
  }
  needs.push_back({Hold::Of::kId, true, terms.id});
  RETURN_IF_ERROR(participant.AdmitPart(terms, needs));
  if (terms.way == Way::kAlone) return RunAlone(terms, *part.request, hold, run);

  Rehearsed first = hold ? RehearseFenced(*part.request, true, run) : Rehearsed();
  Rehearsed second = RehearseFenced(*part.request, false, run);
  Vote vote = VoteOf(hold, first, second, run.keys().revision());
  if (terms.way == Way::kRecord && !vote.standing.can_first) return vote;
  if (QUORATE_BUG(across_read_lock_dropped)) std::erase_if(needs, [](const Hold& one) { return !one.alone; });
  if (QUORATE_BUG(across_one_id_at_two_members)) needs.pop_back();
  Intent intent{.standing = vote.standing,
                .index = run.index,
                .since_ms = run.envelope.wall_time_ns / 1'000'000,
                .holds = std::move(needs),
                .first = ToKeep(std::move(first), terms),
                .second = ToKeep(std::move(second), terms)};
  intent.terms = std::move(terms);
  participant.intents().Put(std::move(intent));
  return vote;
}

Result<Vote> CastVote(const PreparePart& part, const Execution& run) {
  std::optional<Terms> terms = Decode<Terms>(part.terms);
  if (!terms || !AreSound(*terms) || run.envelope.force) return errors::NoPartMessage();
  Participant& participant = *run.state.participant;
  const Intents& intents = participant.intents();
  const Result<std::optional<KeptOutcome>> kept = participant.outcomes().Find(*terms);
  if (!kept.ok() || kept->has_value()) {
    participant.DropClaimOf(*terms);
    RETURN_IF_ERROR(kept.status());
    return VoteOfEnded(**kept, true);
  }
  if (terms->way == Way::kRecord) {
    if (const Intent* before = intents.HolderOf(terms->id)) {
      if (before->terms.digest != terms->digest) return errors::IdUsedOtherwise(terms->id);
      return Vote{.standing = before->standing, .first = {.responses = before->first.responses}};
    }
  } else if (terms->way != Way::kAlone && !MayPrepare(intents.StandingOf(terms->attempt).stage)) {
    return errors::AttemptOvertaken();
  }
  return VoteAnew(*std::move(terms), part, run);
}

}  // namespace
}  // namespace across

void Need(const PreparePart& part, const State& state, store::ReadSet* reads) {
  const TxnRequest& request = *part.request;
  const auto blind = [](const RequestOp& op) {
    const auto* put = std::get_if<PutRequest>(&op);
    return put != nullptr && !MayReadValues(*put);
  };
  const bool compares_values = std::ranges::count(request.compares, Compare::Target::kValue, &Compare::target) != 0;
  if (!compares_values && std::ranges::all_of(request.success, blind) && std::ranges::all_of(request.failure, blind))
    return;
  if (!across::CheckPart(state, part).ok()) return;
  reads->keeps = true;
  if (across::ComparesOfPartHold(state, part, reads)) across::Rehearse(state, request, true, reads);
  across::Rehearse(state, request, false, reads);
}

Result<PartReply> Execute(const PreparePart& part, const Execution& run) {
  const Result<across::Vote> vote = across::CastVote(part, run);
  RETURN_IF_ERROR(vote.status());
  return PartReply{across::Encode(*vote)};
}

}  // namespace quorate::coord
