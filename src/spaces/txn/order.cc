#include "spaces/txn/order.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <numeric>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"
#include "txn/sql/names.h"

namespace quorate::fleet::across {
namespace {

constexpr std::uint64_t kUsualLimitNs = 7'000 * kMs;
constexpr std::uint64_t kLongestLimitNs = 60'000 * kMs;
constexpr std::uint64_t kMarginNs = 200 * kMs;  // for the client to hear why
constexpr std::uint64_t kRetryPauseNs = 20 * kMs;

// By names, since a restored space is another group. Not of tokens, which a client may have renewed.
std::uint64_t DigestOfShare(const PendingTransaction::Share& share) {
  const std::string digits = txn::DigestOf(share.space + '/' + share.encoded);
  std::uint64_t digest = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), digest, 16);
  return (digest ^ digest >> 32) * 0x9e3779b97f4a7c15;  // stirred, or small changes in two parts could cancel out
}

}  // namespace

Status CheckParts(const std::vector<txn::Part>& parts) {
  if (parts.empty() || parts.size() > txn::kPartsMax) {
    return Status::InvalidArgument("quorate: a transaction has 1 to " + std::to_string(txn::kPartsMax) + " spaces");
  }
  for (const txn::Part& part : parts) {
    if (std::ranges::count(parts, part.group, &txn::Part::group) == 1) continue;
    return Status::InvalidArgument("quorate: the transaction has two parts for space " + part.space);
  }
  return {};
}

std::uint64_t GiveUpTimeNs(const txn::Transaction& transaction, std::uint64_t now_ns) {
  const std::uint64_t left = transaction.deadline_ns == 0
                                 ? kUsualLimitNs
                                 : std::clamp(transaction.deadline_ns, now_ns, now_ns + kLongestLimitNs) - now_ns;
  return now_ns + left - std::min(kMarginNs, left / 10);
}

// An earlier request with the same id may have committed.
Status SpaceUnreachableError(const Status& silence) {
  return coord::errors::Make(
      coord::Reason::kNoLeader, StatusCode::kUnavailable,
      "quorate: a space does not answer, and this try has changed nothing: " + silence.message());
}

PendingTransactionPtr PendingTransaction::Create(TransactionContext& context, Outbox& outbox, txn::Transaction transaction, Transactions::AnswerCallback done) {
  auto pending = std::make_shared<PendingTransaction>(PendingTransaction{context, outbox, std::move(done), GiveUpTimeNs(transaction, context.now_ns()),
                                             transaction.revisions, std::move(transaction.id)});
  std::vector<txn::Part>& parts = transaction.parts;
  if (const Status sound = CheckParts(parts); !sound.ok()) {
    pending->Fail(sound);
    return nullptr;
  }
  std::vector<std::size_t> positions(parts.size());
  std::iota(positions.begin(), positions.end(), 0);
  std::ranges::sort(positions, {}, [&parts](std::size_t position) { return parts[position].group; });
  pending->shares.reserve(parts.size());
  for (const std::size_t position : positions) {
    txn::Part& part = parts[position];
    pending->writes = pending->writes || !coord::IsReadOnly(part.request);
    pending->terms.groups.push_back(part.group);
    Share& share = pending->shares.emplace_back(
        Share{position,
              std::move(part.space),
              std::move(part.who),
              std::move(part.fences),
              {{}, std::make_shared<const coord::TxnRequest>(std::move(part.request)), std::move(part.unchanged)}});
    Writer encoded;
    EncodeBody(share.part, &encoded);
    share.encoded = std::move(encoded).Take();
    pending->terms.digest += DigestOfShare(share);
  }
  pending->terms.mode = parts.size() == 1                      ? CommitMode::kAlone
                     : transaction.classic && pending->writes ? CommitMode::kClassic
                                                            : CommitMode::kVotes;
  pending->first_place = FirstPlaceOf(pending->terms, transaction.default_last && !QUORATE_BUG(across_default_first));
  return pending;
}

coord::RequestContext PendingTransaction::ContextFor(std::size_t place) const {
  return {terms.mode == CommitMode::kAlone ? deadline_ns : std::min(deadline_ns, context.now_ns() + kRequestTimeoutNs),
          shares[place].who};
}

void PendingTransaction::Prepare(std::size_t place, const AttemptSpec& with, std::function<void(Result<Vote>)> callback) {
  const Share& share = shares[place];
  coord::Command command{{}, coord::PreparePart{Encode(with), share.part.request, share.part.unchanged}};
  command.envelope.fences = share.fences;
  // `told` keeps this order.
  context.Propose(terms.groups[place], ContextFor(place), std::move(command),
               [this, place, callback = std::move(callback)](const Result<std::string>& reply) {
                 Result<Vote> vote = MessageIn<Vote>(reply);
                 if (!vote.ok()) {
                   if (IsSilence(vote.status())) context.silent.insert(terms.groups[place]);
                   return callback(InSpace(vote.status(), shares[place].space));
                 }
                 if (writes && !IsCommitted(vote->state.stage)) vote->revision = 0;
                 callback(std::move(vote));
               });
}

void PendingTransaction::Retry(const Status& why, std::function<void()> again) {
  const bool passes = IsSilence(why) || coord::ReasonOf(why) == coord::Reason::kHeld;
  if (!passes || context.now_ns() + (retries == 0 ? 0 : kMarginNs) >= deadline_ns) return Fail(why);
  ++context.counts.retries;
  context.After(retries++ == 0 ? 0 : kRetryPauseNs, std::move(again));
}

void PendingTransaction::Reply(const std::vector<Vote>& votes) {
  txn::TransactionResult answer{id, true, votes.front().repeated && !in_doubt,
                                std::vector<txn::PartResult>(shares.size())};
  for (const Vote& vote : votes) answer.succeeded = answer.succeeded && vote.state.compares_hold;
  for (std::size_t place = 0; place < votes.size(); ++place) {
    const Vote& vote = votes[place];
    const BranchResult& branch = answer.succeeded ? vote.first : vote.second;
    if (branch.code != 0)
      return Fail(InSpace({static_cast<StatusCode>(branch.code), branch.refusal}, shares[place].space));
    std::optional<std::vector<coord::ResponseOp>> responses = DecodeResponses(branch.responses, vote.revision);
    txn::PartResult& part = answer.parts[shares[place].position];
    part = {vote.revision, vote.state.compares_hold, {}, !responses};
    if (responses) part.responses = *std::move(responses);
  }
  if (terms.mode != CommitMode::kRecord)
    ++(answer.repeated ? context.counts.repeated : writes ? context.counts.committed : context.counts.read_only);
  std::exchange(done, nullptr)(std::move(answer));
}

void PendingTransaction::Fail(const Status& why) {
  Status error = why;
  if (in_doubt) {
    error = coord::errors::Make(coord::Reason::kTimedOut, StatusCode::kUnavailable,
                               "quorate: what became of transaction " + id + " is not known yet: " + why.message());
  } else if (IsSilence(why)) {
    error = SpaceUnreachableError(why);
  }
  ++(in_doubt ? context.counts.unknown : context.counts.refused);
  context.After(0, [to = std::exchange(done, nullptr), error] { to(error); });
}

}  // namespace quorate::fleet::across
