// Implements the queries that Participant answers without going through the log.
#include <algorithm>
#include <ranges>

#include "coord/fields.h"
#include "coord/plan.h"
#include "coord/state.h"
#include "coord/txn/dry_run.h"
#include "coord/txn/errors.h"
#include "coord/txn/participant.h"
#include "coord/txn/required_locks.h"

namespace quorate::coord::cross_space {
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

Result<PartReply> AnswerPrecheck(const State& state, const Identity& identity, std::string_view encoded) {
  const std::optional<Precheck> precheck = Decode<Precheck>(encoded);
  const std::optional<PreparePart> part = precheck ? DecodePart(precheck->part) : std::nullopt;
  if (!part) return errors::MalformedPartMessage();
  const CommandBody body = *part;
  RETURN_IF_ERROR(state.access.CheckCommand(identity, Plan(body)));
  return PartReply{};
}

Result<PreparePart> DecodeAndAuthorizeRead(const State& state, const Identity& identity,
                                           const PartReadRequest& read_request) {
  std::optional<PreparePart> decoded = DecodePart(read_request.part);
  if (!decoded || !IsReadOnly(*decoded->request)) return errors::MalformedPartMessage();
  PreparePart part = *std::move(decoded);
  RETURN_IF_ERROR(state.admission.JudgeRead(identity, *part.request));
  for (const UnchangedRange& range : part.unchanged)
    RETURN_IF_ERROR(state.access.CheckRead(identity, range.key, range.end));
  return part;
}

// A read that will be refused needs no locks, so an unauthorized caller learns nothing about pending transactions.
IntentLocks RequiredLocksForRead(const State& state, const Identity& identity, const Query& query) {
  if (const auto* request = std::get_if<RangeQuery>(&query)) {
    const RangeRequest& range = request->range;
    if (request->serializable || range.revision > 0 || !state.admission.JudgeRead(identity, range).ok()) return {};
    return {{IntentLock::Target::kKeys, false, range.key, range.end}};
  }
  if (const auto* request = std::get_if<TxnQuery>(&query)) {
    return request->serializable || !state.admission.JudgeRead(identity, request->txn).ok()
               ? IntentLocks()
               : RequiredLocks(state, request->txn);
  }
  if (const auto* lease = std::get_if<LeaseQuery>(&query)) {
    return lease->with_keys && state.access.CheckLeaseKeys(identity, lease->id).ok()
               ? RequiredLocksForSessionEnd(state, lease->id)
               : IntentLocks();
  }
  const auto* request = std::get_if<PartQuery>(&query);
  if (request == nullptr) return {};
  const PartReadRequest read_request = Decode<PartReadRequest>(request->bytes).value_or(PartReadRequest());
  if (read_request.part.empty()) {
    // This request lists the prepared parts. With a nonzero `since`, it first waits for them to finish.
    const bool waits = read_request.since != 0 && state.access.CheckAdmin(identity).ok();
    if (!waits) return {};
    return IntentLocks{{IntentLock::Target::kKeys, false, {}, std::string(1, '\0')}};
  }
  const Result<PreparePart> part = DecodeAndAuthorizeRead(state, identity, read_request);
  return part.ok() ? RequiredLocks(state, *part, {}, true) : IntentLocks();
}

std::vector<PreparedPartInfo> ListOldestPrepared(const Intents& intents) {
  std::vector<const Intent*> prepared;
  for (const auto& [attempt, intent] : intents.all()) {
    if (intent.state.stage == Stage::kPrepared) prepared.push_back(&intent);
  }
  std::ranges::sort(prepared, {}, &Intent::index);
  std::vector<PreparedPartInfo> all;
  for (const Intent* intent : prepared | std::views::take(kListedPartsMax)) {
    IntentLocks& keys = all.emplace_back(PreparedPartInfo{intent->spec, intent->since_ms}).keys;
    for (const IntentLock& lock : intent->locks) {
      if (lock.target != IntentLock::Target::kKeys || keys.size() == kListedKeysMax) continue;
      const IntentLock truncated{lock.target, lock.exclusive, lock.key.substr(0, kListedKeyBytesMax),
                                 lock.end.substr(0, kListedKeyBytesMax)};
      const auto same = std::ranges::find_if(
          keys, [&](const IntentLock& listed) { return listed.key == truncated.key && listed.end == truncated.end; });
      (same == keys.end() ? keys.emplace_back(truncated) : *same).exclusive |= lock.exclusive;
    }
  }
  return all;
}

}  // namespace

std::vector<AttemptId> Participant::BlockersOf(const Identity& identity, const Query& query) const {
  if (QUORATE_BUG(cross_space_read_ignores_intent_lock)) return {};
  return intents_.lock_index().FindConflicts(RequiredLocksForRead(state_, identity, query));
}

Result<PartReply> Participant::AnswerQuery(const Identity& identity, const PartQuery& query,
                                           store::ReadSet* reads) const {
  const std::optional<PartReadRequest> read_request = Decode<PartReadRequest>(query.bytes);
  if (!read_request) return AnswerPrecheck(state_, identity, query.bytes);
  if (read_request->part.empty()) {
    RETURN_IF_ERROR(state_.access.CheckAdmin(identity));
    return PartReply{Encode(ListOldestPrepared(intents_))};
  }
  ASSIGN_OR_RETURN(const PreparePart part, DecodeAndAuthorizeRead(state_, identity, *read_request));
  const store::Keyspace& keys = state_.timeline->keyspace(store::Model::kEtcd);
  // Releasing a client lock allocates no revision, so a compare on a lock always counts as changed.
  const auto changed = [&](const IntentLock& read) {
    return read.target != IntentLock::Target::kKeys || keys.ChangedSince(read.key, read.end, read_request->since);
  };
  if (read_request->since != 0 && std::ranges::none_of(RequiredLocks(state_, part, {}, true), changed)) {
    return PartReply{Encode(Vote{.unchanged = true})};
  }
  RETURN_IF_ERROR(CheckPart(state_, part));
  const bool compares_hold = ComparesOfPartHold(state_, part, reads);
  const DryRunResult success = compares_hold ? DryRun(state_, *part.request, true, reads) : DryRunResult();
  Vote vote = MakeVote(compares_hold, success, DryRun(state_, *part.request, false, reads), keys.revision());
  // In the reply to a read, `sealed` means that the coordinator need not read again. It must read again if a
  // transaction locked the keys while this read waited, because that transaction may already be committed.
  vote.state.sealed = idle() || intents_.lock_index().FindConflicts(RequiredLocks(state_, part, {}, true)).empty();
  return PartReply{Encode(vote)};
}

}  // namespace quorate::coord::cross_space
