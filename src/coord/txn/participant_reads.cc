// What a Participant says without the log.
#include <algorithm>

#include "coord/fields.h"
#include "coord/plan.h"
#include "coord/state.h"
#include "coord/txn/needs.h"
#include "coord/txn/participant.h"
#include "coord/txn/rehearsal.h"
#include "coord/txn/texts.h"

namespace quorate::coord::across {
namespace {

constexpr std::size_t kListedPartsMax = 256;
constexpr std::size_t kListedKeysMax = 16;
constexpr std::size_t kListedKeyBytesMax = 256;

std::optional<PreparePart> DecodePart(std::string_view encoded) {
  const Bytes memory = Bytes::Copy(encoded);
  BodyReader in(memory);
  PreparePart part;
  DecodeBody(&in, &part);
  return in.Done() ? std::optional(std::move(part)) : std::nullopt;
}

Result<PartReply> AnswerPrecheck(const State& state, const Identity& who, std::string_view encoded) {
  const std::optional<Precheck> precheck = Decode<Precheck>(encoded);
  const std::optional<PreparePart> part = precheck ? DecodePart(precheck->part) : std::nullopt;
  if (!part) return errors::NoPartMessage();
  const CommandBody body = *part;
  RETURN_IF_ERROR(state.access.CheckCommand(who, Plan(body)));
  return PartReply{};
}

Result<PreparePart> ReadablePart(const State& state, const Identity& who, const Question& question) {
  std::optional<PreparePart> decoded = DecodePart(question.part);
  if (!decoded || !IsReadOnly(*decoded->request)) return errors::NoPartMessage();
  PreparePart part = *std::move(decoded);
  RETURN_IF_ERROR(state.admission.JudgeRead(who, *part.request));
  for (const Unchanged& range : part.unchanged) RETURN_IF_ERROR(state.access.CheckRead(who, range.key, range.end));
  return part;
}

// Who is going to be refused needs nothing, and so learns of no transaction.
IntentLocks NeedsOfRead(const State& state, const Identity& who, const Query& query) {
  if (const auto* request = std::get_if<RangeQuery>(&query)) {
    const RangeRequest& range = request->range;
    if (request->serializable || range.revision > 0 || !state.admission.JudgeRead(who, range).ok()) return {};
    return {{IntentLock::Of::kKeys, false, range.key, range.end}};
  }
  if (const auto* request = std::get_if<TxnQuery>(&query)) {
    return request->serializable || !state.admission.JudgeRead(who, request->txn).ok() ? IntentLocks()
                                                                                   : NeedsOf(state, request->txn);
  }
  if (const auto* lease = std::get_if<LeaseQuery>(&query)) {
    return lease->with_keys && state.access.CheckLeaseKeys(who, lease->id).ok() ? NeedsOfEnding(state, lease->id)
                                                                                : IntentLocks();
  }
  const auto* request = std::get_if<PartQuery>(&query);
  if (request == nullptr) return {};
  const Question question = Decode<Question>(request->bytes).value_or(Question());
  if (question.part.empty()) {
    const bool waits = question.since != 0 && state.access.CheckAdmin(who).ok();
    return waits ? IntentLocks{{IntentLock::Of::kKeys, false, {}, std::string(1, '\0')}} : IntentLocks();
  }
  const Result<PreparePart> part = ReadablePart(state, who, question);
  return part.ok() ? NeedsOf(state, *part, {}, true) : IntentLocks();
}

std::vector<PreparedPartInfo> ListOldestPrepared(const Intents& intents) {
  std::vector<const Intent*> prepared;
  for (const auto& [attempt, intent] : intents.all()) {
    if (intent.state.stage == Stage::kPrepared) prepared.push_back(&intent);
  }
  std::ranges::sort(prepared, {}, &Intent::index);
  prepared.resize(std::min(prepared.size(), kListedPartsMax));
  std::vector<PreparedPartInfo> all;
  for (const Intent* intent : prepared) {
    IntentLocks& keys = all.emplace_back(PreparedPartInfo{intent->spec, intent->since_ms}).keys;
    for (const IntentLock& lock : intent->locks) {
      if (lock.of != IntentLock::Of::kKeys || keys.size() == kListedKeysMax) continue;
      const IntentLock truncated{lock.of, lock.alone, lock.key.substr(0, kListedKeyBytesMax),
                       lock.end.substr(0, kListedKeyBytesMax)};
      const auto same =
          std::ranges::find_if(keys, [&](const IntentLock& one) { return one.key == truncated.key && one.end == truncated.end; });
      (same == keys.end() ? keys.emplace_back(truncated) : *same).alone |= lock.alone;
    }
  }
  return all;
}

}  // namespace

std::vector<AttemptId> Participant::ObstaclesOf(const Identity& who, const Query& query) const {
  if (QUORATE_BUG(across_read_passes_hold)) return {};
  return intents_.lock_index().AtOddsWith(NeedsOfRead(state_, who, query));
}

Result<PartReply> Participant::AnswerQuery(const Identity& who, const PartQuery& query, store::ReadSet* reads) const {
  const std::optional<Question> question = Decode<Question>(query.bytes);
  if (!question) return AnswerPrecheck(state_, who, query.bytes);
  if (question->part.empty()) {
    RETURN_IF_ERROR(state_.access.CheckAdmin(who));
    return PartReply{Encode(ListOldestPrepared(intents_))};
  }
  const Result<PreparePart> part = ReadablePart(state_, who, *question);
  RETURN_IF_ERROR(part.status());
  const store::Keyspace& keys = state_.timeline->keyspace(store::Model::kEtcd);
  // A lock's release takes no revision, so nobody can tell that there was none.
  const auto changed = [&](const IntentLock& read) {
    return read.of != IntentLock::Of::kKeys || keys.ChangedSince(read.key, read.end, question->since);
  };
  if (question->since != 0 && std::ranges::none_of(NeedsOf(state_, *part, {}, true), changed)) {
    return PartReply{Encode(Vote{.unchanged = true})};
  }
  RETURN_IF_ERROR(CheckPart(state_, *part));
  const bool compares_hold = ComparesOfPartHold(state_, *part, reads);
  const DryRunResult first = compares_hold ? DryRun(state_, *part->request, true, reads) : DryRunResult();
  Vote vote = VoteOf(compares_hold, first, DryRun(state_, *part->request, false, reads), keys.revision());
  // It can be counted on without a second look unless a holder, which may be committed, has come while it waited.
  vote.state.sealed = idle() || intents_.lock_index().AtOddsWith(NeedsOf(state_, *part, {}, true)).empty();
  return PartReply{Encode(vote)};
}

}  // namespace quorate::coord::across
