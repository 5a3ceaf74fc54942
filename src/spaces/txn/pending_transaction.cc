#include "spaces/txn/pending_transaction.h"

#include <algorithm>
#include <limits>
#include <numeric>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "txn/sql/names.h"

namespace quorate::spaces::cross_space {
namespace {

constexpr std::uint64_t kDefaultTimeoutNs = 7 * kSecond;
constexpr std::uint64_t kTimeoutMaxNs = kMinute;
constexpr std::uint64_t kMarginNs = 200 * kMillisecond;  // Time for an error to reach the client.
constexpr std::uint64_t kRetryPauseNs = 20 * kMillisecond;

// The digest uses the space's name, because a restored space has a new group id. It excludes the tokens, which the
// client may have renewed before a retry.
std::uint64_t DigestOfPart(const PendingTransaction::Part& entry) {
  const std::string digits = txn::DigestOf(entry.space + '/' + entry.encoded);
  const auto digest = ParseLeadingInteger<std::uint64_t>(digits, 16);
  return (digest ^ digest >> 32) * 0x9e3779b97f4a7c15;  // Mixed, so that changes in two parts do not cancel out.
}

}  // namespace

Status ValidateParts(const std::vector<txn::Part>& parts) {
  if (parts.empty() || parts.size() > txn::kPartsMax) {
    return Status::InvalidArgument("quorate: a transaction has 1 to " + std::to_string(txn::kPartsMax) + " spaces");
  }
  for (const txn::Part& part : parts) {
    if (std::ranges::count(parts, part.group, &txn::Part::group) == 1) continue;
    return Status::InvalidArgument("quorate: the transaction has two parts for space " + part.space);
  }
  return {};
}

std::uint64_t ComputeDeadlineNs(const txn::Transaction& transaction, std::uint64_t now_ns) {
  const std::uint64_t remaining_ns = transaction.deadline_ns == 0
                                         ? kDefaultTimeoutNs
                                         : std::clamp(transaction.deadline_ns, now_ns, now_ns + kTimeoutMaxNs) - now_ns;
  return now_ns + remaining_ns - std::min(kMarginNs, remaining_ns / 10);
}

// The text speaks only of this try, because an earlier request with the same id may have committed.
Status SpaceUnreachableError(const Status& cause) {
  return coord::errors::Make(Reason::kNoLeader, StatusCode::kUnavailable,
                             "quorate: a space does not answer, and this try has changed nothing: " + cause.message());
}

PendingTransactionPtr PendingTransaction::Create(TransactionContext& context, Outbox& outbox,
                                                 txn::Transaction transaction,
                                                 TransactionManager::AnswerCallback done) {
  auto pending = std::make_shared<PendingTransaction>(
      PendingTransaction{context, outbox, std::move(done), ComputeDeadlineNs(transaction, context.now_ns()),
                         transaction.wait_for_revisions, std::move(transaction.id)});
  std::vector<txn::Part>& request_parts = transaction.parts;
  if (const Status validation = ValidateParts(request_parts); !validation.ok()) {
    pending->Fail(validation);
    return nullptr;
  }
  std::vector<std::size_t> request_indexes(request_parts.size());
  std::iota(request_indexes.begin(), request_indexes.end(), 0);
  std::ranges::sort(request_indexes, {},
                    [&request_parts](std::size_t request_index) { return request_parts[request_index].group; });
  pending->origin = std::move(transaction.origin);
  pending->parts.reserve(request_parts.size());
  for (const std::size_t request_index : request_indexes) {
    txn::Part& part = request_parts[request_index];
    pending->has_writes = pending->has_writes || !coord::IsReadOnly(part.request);
    pending->terms.groups.push_back(part.group);
    Part& entry = pending->parts.emplace_back(
        Part{request_index,
             std::move(part.space),
             std::move(part.credential),
             std::move(part.fences),
             {{}, std::make_shared<const coord::TxnRequest>(std::move(part.request)), std::move(part.unchanged)}});
    Writer encoded;
    EncodeBody(entry.command, &encoded);
    entry.encoded = std::move(encoded).Take();
    pending->terms.digest += DigestOfPart(entry);
  }
  pending->terms.mode = request_parts.size() == 1                    ? CommitMode::kSingleSpace
                        : transaction.classic && pending->has_writes ? CommitMode::kClassic
                                                                     : CommitMode::kByVotes;
  pending->first_part_index =
      FirstParticipantIndex(pending->terms, /*default_last=*/!QUORATE_BUG(cross_space_default_first));
  return pending;
}

coord::RequestContext PendingTransaction::ContextFor(std::size_t part_index) const {
  return {terms.mode == CommitMode::kSingleSpace ? deadline_ns
                                                 : std::min(deadline_ns, context.now_ns() + kRequestTimeoutNs),
          parts[part_index].credential};
}

void PendingTransaction::Prepare(std::size_t part_index, const AttemptSpec& attempt_terms,
                                 std::function<void(Result<Vote>)> callback) {
  const Part& entry = parts[part_index];
  coord::Command command{{}, coord::PreparePart{Encode(attempt_terms), entry.command.request, entry.command.unchanged}};
  command.envelope.fences = entry.fences;
  command.envelope.origin = origin;
  // `callback` keeps this object alive.
  context.Propose(terms.groups[part_index], ContextFor(part_index), std::move(command),
                  [this, part_index, callback = std::move(callback)](const Result<std::string>& reply) {
                    Result<Vote> vote = DecodeReply<Vote>(reply);
                    if (!vote.ok()) {
                      if (IsUnreachable(vote.status())) context.unreachable_spaces.insert(terms.groups[part_index]);
                      return callback(WithSpaceName(vote.status(), parts[part_index].space));
                    }
                    if (has_writes && !IsCommitted(vote->state.stage)) vote->revision = 0;
                    callback(std::move(vote));
                  });
}

void PendingTransaction::Retry(const Status& reason, std::function<void()> retry) {
  const bool transient = IsUnreachable(reason) || reason.reason() == Reason::kHeld;
  if (!transient || context.now_ns() + (retries == 0 ? 0 : kMarginNs) >= deadline_ns) return Fail(reason);
  ++context.counts.retries;
  context.After(retries++ == 0 ? 0 : kRetryPauseNs, std::move(retry));
}

void PendingTransaction::Reply(const std::vector<Vote>& votes) {
  txn::TransactionResult answer{id, true, votes.front().repeated && !in_doubt,
                                std::vector<txn::PartResult>(parts.size())};
  for (const Vote& vote : votes) answer.succeeded = answer.succeeded && vote.state.compares_hold;
  for (std::size_t part_index = 0; part_index < votes.size(); ++part_index) {
    const Vote& vote = votes[part_index];
    const BranchResult& branch = answer.succeeded ? vote.success : vote.failure;
    if (branch.code != 0) {
      // A vote carries no reason. Of the refusals of a dry run, only fencing has this code.
      const auto code = static_cast<StatusCode>(branch.code);
      const Reason reason = code == StatusCode::kFailedPrecondition ? Reason::kFenced : Reason::kNone;
      return Fail(WithSpaceName({code, branch.refusal, reason}, parts[part_index].space));
    }
    std::optional<std::vector<coord::ResponseOp>> responses = DecodeResponses(branch.responses, vote.revision);
    txn::PartResult& part = answer.parts[parts[part_index].request_index];
    part = {vote.revision, vote.state.compares_hold, {}, !responses};
    if (responses) part.responses = *std::move(responses);
  }
  if (terms.mode != CommitMode::kByLedger)
    ++(answer.repeated ? context.counts.repeated : has_writes ? context.counts.committed : context.counts.read_only);
  std::exchange(done, nullptr)(std::move(answer));
}

void PendingTransaction::Fail(const Status& reason) {
  Status error = reason;
  if (in_doubt) {
    error = coord::errors::Make(Reason::kTimedOut, StatusCode::kUnavailable,
                                "quorate: what became of transaction " + id + " is not known yet: " + reason.message());
  } else if (IsUnreachable(reason)) {
    error = SpaceUnreachableError(reason);
  }
  ++(in_doubt ? context.counts.unknown : context.counts.refused);
  context.After(0, [callback = std::exchange(done, nullptr), error] { callback(error); });
}

}  // namespace quorate::spaces::cross_space
