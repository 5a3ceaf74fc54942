// Implements RunTransaction. A write to one space is a single command. A write to several spaces runs the protocol of
// txn/cross_space/attempt.h. A read-only transaction first tries to avoid the log.
#include <algorithm>
#include <utility>

#include "spaces/txn/attempt_driver.h"
#include "spaces/txn/pending_transaction.h"
#include "txn/sql/names.h"

namespace quorate::spaces::cross_space {
namespace {

constexpr int kReadRetriesMax = 3;
constexpr int kPartialRepeatRetriesMax = 4;

void StartAttempt(const PendingTransactionPtr& pending);

class CoordinatorDriver final : public AttemptDriver {
 public:
  explicit CoordinatorDriver(const PendingTransactionPtr& pending)
      : AttemptDriver(pending->outbox, pending->terms,
                      txn::Attempt::ForCoordinator(pending->parts.size(), pending->terms.mode == CommitMode::kClassic,
                                                   pending->terms.may_wait, pending->first_part_index)),
        pending_(pending),
        votes_(pending->parts.size()) {
    terms_.attempt = pending->context.NewAttempt();
    pending->context.undecided_attempts.insert(terms_.attempt);
  }

 private:
  using Problem = txn::Attempt::RequestError;

  void Prepare(const txn::Attempt::Request& request) override {
    pending_->Prepare(request.participant, terms_, [this, self = shared_from_this(), request](Result<Vote> vote) {
      vote.ok() ? OnVote(request, *std::move(vote)) : OnFailure(request, vote.status());
      Advance();
    });
  }

  void OnVote(const txn::Attempt::Request& request, Vote vote) {
    ++(vote.repeated ? repeated_votes_ : new_votes_);
    vote.repeated ? attempt_.OnReply(request, Problem::kRefused) : attempt_.OnReply(request, vote.state);
    if (!vote.state.compares_hold) terms_.compares_failed = true;
    votes_[request.participant] = std::move(vote);
  }

  void OnFailure(const txn::Attempt::Request& request, const Status& reason) {
    if (error_.ok() || reason.code() != StatusCode::kUnavailable)
      error_ = reason;  // A permanent error is more informative than a transient one.
    const bool may_have_applied = coord::MayHaveHappened(reason) || IsDeleted(reason);
    vote_lost_ = vote_lost_ || coord::MayHaveHappened(reason);
    attempt_.OnReply(request, may_have_applied ? Problem::kNoReply : Problem::kRefused);
  }

  bool IsUrgent() const override {
    return pending_->wants_revisions || terms_.may_wait || attempt_.outcome() != Stage::kCommittedSuccess;
  }

  void OnCommitted(std::size_t part_index, Revision revision) override {
    if (awaits_revisions_) votes_[part_index].revision = revision;
  }

  void OnOutcome(Stage outcome) override {
    PendingTransaction& pending = *pending_;
    pending.context.undecided_attempts.erase(terms_.attempt);
    if (repeated_votes_ == votes_.size()) return pending.Reply(votes_);
    if (new_votes_ == votes_.size() && (IsCommitted(outcome) || BranchIsRefused())) {
      awaits_revisions_ = IsCommitted(outcome) && pending.wants_revisions && pending.has_writes;
      if (!awaits_revisions_) pending.Reply(std::exchange(votes_, {}));  // Finishing may take long and needs no votes.
      return;
    }
    // If the attempt committed although votes were lost, the next attempt gets the stored outcome as a repeat.
    if (outcome != Stage::kAborted && pending.has_writes) pending.in_doubt = true;
    // A resolver may have committed it in a space that was then deleted by force, and that space can be restored.
    if (vote_lost_ && attempt_.has_deleted_space() && pending.has_writes) pending.in_doubt = true;
    if (repeated_votes_ != 0 && new_votes_ != 0 && pending.retries >= kPartialRepeatRetriesMax) {
      return pending.Fail(
          Status::FailedPrecondition("quorate: transaction " + pending.id +
                                     " has run before, but one of its spaces was restored or made anew since"));
    }
    pending.terms.may_wait = repeated_votes_ == 0 && error_.reason() == Reason::kHeld;
    pending.Retry(error_.ok() ? coord::errors::AttemptTimedOut() : error_,
                  [retried = pending_] { StartAttempt(retried); });
  }

  void OnFinished() override {
    if (awaits_revisions_) pending_->Reply(votes_);
  }

  bool BranchIsRefused() const {
    return std::ranges::any_of(
        votes_, [this](const Vote& vote) { return (terms_.compares_failed ? vote.failure : vote.success).code != 0; });
  }

  const PendingTransactionPtr pending_;
  std::vector<Vote> votes_;
  std::size_t new_votes_ = 0, repeated_votes_ = 0;
  Status error_;
  bool awaits_revisions_ = false;
  bool vote_lost_ = false;
};

void StartAttempt(const PendingTransactionPtr& pending) {
  TransactionContext& context = pending->context;
  for (const GroupId group : pending->terms.groups) {
    if (!context.unreachable_spaces.contains(group)) continue;
    return context.ReadBarrier(group, pending->deadline_ns, [pending, group](const Status& status) {
      if (!status.ok())
        return pending->Retry(WithSpaceName(status, pending->context.SpaceName(group)),
                              [pending] { StartAttempt(pending); });
      pending->context.unreachable_spaces.erase(group);
      StartAttempt(pending);
    });
  }
  pending->outbox.Flush();  // Finished attempts release their locks first.
  std::make_shared<CoordinatorDriver>(pending)->Advance();
}

void RunSingleSpace(const PendingTransactionPtr& pending) {
  pending->terms.attempt = pending->context.NewAttempt();
  pending->Prepare(0, pending->terms, [pending](const Result<Vote>& vote) {
    if (vote.ok()) return pending->Reply({*vote});
    pending->in_doubt = pending->in_doubt || (pending->has_writes && coord::MayHaveHappened(vote.status()));
    if (pending->terms.id_time_ms == 0 || !IsUnreachable(vote.status())) return pending->Fail(vote.status());
    pending->Retry(vote.status(), [pending] { RunSingleSpace(pending); });
  });
}

// A read-only transaction reads its spaces in rounds until a round finds nothing changed. The results then show all
// spaces as of the start of that round. After kReadRetriesMax retries, it falls back to the log.
struct ReadState {
  PendingTransactionPtr pending;
  std::vector<Vote> votes;
  int retries = -1;
  std::size_t pending_reads = 0;
  bool changed = false;
  Status error = {};
};

void ReadRound(const std::shared_ptr<ReadState>& state);

void AfterRound(const std::shared_ptr<ReadState>& state) {
  PendingTransaction& pending = *state->pending;
  if (!state->error.ok()) return pending.Retry(std::exchange(state->error, {}), [state] { ReadRound(state); });
  const bool single_space = pending.terms.mode == CommitMode::kSingleSpace;
  if (!state->changed || (single_space && state->votes.front().state.sealed) ||
      QUORATE_BUG(cross_space_reader_sees_half))
    return pending.Reply(state->votes);
  if (++state->retries < kReadRetriesMax) return ReadRound(state);
  pending.terms.may_wait = true;
  single_space ? RunSingleSpace(state->pending) : StartAttempt(state->pending);
}

void ReadRound(const std::shared_ptr<ReadState>& state) {
  PendingTransaction& pending = *state->pending;
  state->pending_reads = pending.parts.size();
  state->changed = false;
  for (std::size_t part_index = 0; part_index < pending.parts.size(); ++part_index) {
    coord::PartQuery query{
        Encode(PartReadRequest{pending.parts[part_index].encoded, state->votes[part_index].revision})};
    pending.context.ReadLatest(pending.terms.groups[part_index], pending.ContextFor(part_index), std::move(query),
                               [state, part_index](const Result<coord::Answer>& answer) {
                                 Result<Vote> vote = DecodeReply<Vote>(ReplyBytes(answer));
                                 if (!vote.ok()) {
                                   state->error = WithSpaceName(vote.status(), state->pending->parts[part_index].space);
                                 } else if (!vote->unchanged) {
                                   state->changed = true;
                                   state->votes[part_index] = *std::move(vote);
                                 }
                                 if (--state->pending_reads == 0) AfterRound(state);
                               });
  }
}

Status ValidateIdAge(const std::string& id, std::uint64_t now_ms) {
  const std::optional<std::uint64_t> created_ms = txn::IdTimeMs(id);
  if (!created_ms)
    return Status::InvalidArgument(
        "quorate: a transaction's id is the milliseconds since 1970, a dash, and up to 22 letters and digits");
  if (*created_ms == 0 || *created_ms + txn::kRetryWindowMs < now_ms) return coord::errors::TransactionExpired(id);
  if (*created_ms > now_ms + txn::kRetryWindowMs)
    return Status::InvalidArgument("quorate: the id " + id + " is of the future");
  return {};
}

}  // namespace

void RunTransaction(const PendingTransactionPtr& pending) {
  TransactionContext& context = pending->context;
  AttemptSpec& terms = pending->terms;
  const bool has_client_id = !pending->id.empty();
  if (!has_client_id) pending->id = txn::MakeTransactionId(context.wall_ms(), context.space_context.random.Next());
  if (const Status validation = ValidateIdAge(pending->id, context.wall_ms()); !validation.ok())
    return pending->Fail(validation);
  terms.id = pending->id;
  pending->outbox.Flush();
  if (!pending->has_writes)
    return ReadRound(std::make_shared<ReadState>(ReadState{pending, std::vector<Vote>(pending->parts.size())}));
  if (has_client_id || terms.mode != CommitMode::kSingleSpace) terms.id_time_ms = *txn::IdTimeMs(pending->id);
  terms.mode == CommitMode::kSingleSpace ? RunSingleSpace(pending) : StartAttempt(pending);
}

}  // namespace quorate::spaces::cross_space
