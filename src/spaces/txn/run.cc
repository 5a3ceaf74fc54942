// The ways of an Order: in one space, in several, and without the log.
#include <algorithm>
#include <utility>

#include "spaces/txn/order.h"
#include "spaces/txn/proceeding.h"
#include "txn/sql/names.h"

namespace quorate::fleet::across {
namespace {

constexpr int kOvertakenReadsMax = 3;
constexpr int kHalfKnownTries = 4;

void Try(const PendingTransactionPtr& pending);

class Asking final : public Proceeding {
 public:
  explicit Asking(const PendingTransactionPtr& pending)
      : Proceeding(pending->outbox, pending->terms,
                   txn::Attempt::ForCoordinator(pending->shares.size(), pending->terms.mode == CommitMode::kClassic, pending->terms.may_wait,
                                          pending->first_place)),
        pending_(pending),
        votes_(pending->shares.size()) {
    terms_.attempt = pending->context.NewAttempt();
    pending->context.undecided.insert(terms_.attempt);
  }

 private:
  using Problem = txn::Attempt::RequestError;

  void Prepare(const txn::Attempt::Request& request) override {
    pending_->Prepare(request.place, terms_, [this, self = shared_from_this(), request](Result<Vote> vote) {
      vote.ok() ? OnVote(request, *std::move(vote)) : OnFailure(request, vote.status());
      GoOn();
    });
  }

  void OnVote(const txn::Attempt::Request& request, Vote vote) {
    ++(vote.repeated ? repeats_ : yeses_);
    vote.repeated ? attempt_.On(request, Problem::kRefused) : attempt_.On(request, vote.state);
    if (!vote.state.compares_hold) terms_.compares_failed = true;
    votes_[request.place] = std::move(vote);
  }

  void OnFailure(const txn::Attempt::Request& request, const Status& why) {
    if (why_.ok() || why.code() != StatusCode::kUnavailable) why_ = why;  // what lasts says more than what passes
    const bool perhaps = coord::MayHaveHappened(why) || IsDeleted(why);
    vote_unheard_ = vote_unheard_ || coord::MayHaveHappened(why);
    attempt_.On(request, perhaps ? Problem::kSilent : Problem::kRefused);
  }

  bool IsUrgent() const override { return pending_->revisions || terms_.may_wait || attempt_.outcome() != Stage::kFirst; }

  void OnCommitted(std::size_t place, Revision revision) override {
    if (awaits_revisions_) votes_[place].revision = revision;
  }

  void OnOutcome(Stage outcome) override {
    PendingTransaction& pending = *pending_;
    pending.context.undecided.erase(terms_.attempt);
    if (repeats_ == votes_.size()) return pending.Reply(votes_);
    if (yeses_ == votes_.size() && (IsCommitted(outcome) || BranchIsRefused())) {
      awaits_revisions_ = IsCommitted(outcome) && pending.revisions && pending.writes;
      if (!awaits_revisions_) pending.Reply(std::exchange(votes_, {}));  // finishing may take long, and needs none
      return;
    }
    // What has committed without its votes being heard is told by the next attempt, as a repeat.
    if (outcome != Stage::kAborted && pending.writes) pending.in_doubt = true;
    // A resolver may have committed it in a space that was then deleted by force, and that space can be restored.
    if (vote_unheard_ && attempt_.has_lost_a_space() && pending.writes) pending.in_doubt = true;
    if (repeats_ != 0 && yeses_ != 0 && pending.retries >= kHalfKnownTries) {
      return pending.Fail(
          Status::FailedPrecondition("quorate: transaction " + pending.id +
                                     " has run before, but one of its spaces was restored or made anew since"));
    }
    pending.terms.may_wait = repeats_ == 0 && coord::ReasonOf(why_) == coord::Reason::kHeld;
    pending.Retry(why_.ok() ? coord::errors::AttemptOvertaken() : why_, [again = pending_] { Try(again); });
  }

  void OnOver() override {
    if (awaits_revisions_) pending_->Reply(votes_);
  }

  bool BranchIsRefused() const {
    return std::ranges::any_of(
        votes_, [this](const Vote& vote) { return (terms_.compares_failed ? vote.second : vote.first).code != 0; });
  }

  const PendingTransactionPtr pending_;
  std::vector<Vote> votes_;
  std::size_t yeses_ = 0, repeats_ = 0;
  Status why_;
  bool awaits_revisions_ = false;
  bool vote_unheard_ = false;
};

void Try(const PendingTransactionPtr& pending) {
  TransactionContext& context = pending->context;
  for (const GroupId group : pending->terms.groups) {
    if (!context.silent.contains(group)) continue;
    return context.Barrier(group, pending->deadline_ns, [pending, group](const Status& passed) {
      if (!passed.ok()) return pending->Retry(InSpace(passed, pending->context.NameOf(group)), [pending] { Try(pending); });
      pending->context.silent.erase(group);
      Try(pending);
    });
  }
  pending->outbox.Flush();  // what has ended lets go of its keys first
  std::make_shared<Asking>(pending)->GoOn();
}

void TryAlone(const PendingTransactionPtr& pending) {
  pending->terms.attempt = pending->context.NewAttempt();
  pending->Prepare(0, pending->terms, [pending](const Result<Vote>& vote) {
    if (vote.ok()) return pending->Reply({*vote});
    pending->in_doubt = pending->in_doubt || (pending->writes && coord::MayHaveHappened(vote.status()));
    if (pending->terms.made_ms == 0 || !IsSilence(vote.status())) return pending->Fail(vote.status());
    pending->Retry(vote.status(), [pending] { TryAlone(pending); });
  });
}

// Rounds of reads, until one finds nothing changed: then all spaces were so at the moment before it began.
struct Reading {
  PendingTransactionPtr pending;
  std::vector<Vote> votes;
  int overtaken = -1;
  std::size_t awaited = 0;
  bool changed = false;
  Status why = {};
};

void ReadRound(const std::shared_ptr<Reading>& reading);

void AfterRound(const std::shared_ptr<Reading>& reading) {
  PendingTransaction& pending = *reading->pending;
  if (!reading->why.ok()) return pending.Retry(std::exchange(reading->why, {}), [reading] { ReadRound(reading); });
  const bool alone = pending.terms.mode == CommitMode::kAlone;
  if (!reading->changed || (alone && reading->votes.front().state.sealed) || QUORATE_BUG(across_reader_sees_half))
    return pending.Reply(reading->votes);
  if (++reading->overtaken < kOvertakenReadsMax) return ReadRound(reading);
  pending.terms.may_wait = true;
  alone ? TryAlone(reading->pending) : Try(reading->pending);
}

void ReadRound(const std::shared_ptr<Reading>& reading) {
  PendingTransaction& pending = *reading->pending;
  reading->awaited = pending.shares.size();
  reading->changed = false;
  for (std::size_t place = 0; place < pending.shares.size(); ++place) {
    coord::PartQuery query{Encode(Question{pending.shares[place].encoded, reading->votes[place].revision})};
    pending.context.ReadLatest(pending.terms.groups[place], pending.ContextFor(place), std::move(query),
                          [reading, place](const Result<coord::Answer>& answer) {
                            Result<Vote> vote = MessageIn<Vote>(BytesOf(answer));
                            if (!vote.ok()) {
                              reading->why = InSpace(vote.status(), reading->pending->shares[place].space);
                            } else if (!vote->unchanged) {
                              reading->changed = true;
                              reading->votes[place] = *std::move(vote);
                            }
                            if (--reading->awaited == 0) AfterRound(reading);
                          });
  }
}

Status CheckAge(const std::string& id, std::uint64_t now_ms) {
  const std::optional<std::uint64_t> made = txn::MadeAtMs(id);
  if (!made)
    return Status::InvalidArgument(
        "quorate: a transaction's id is the milliseconds since 1970, a dash, and up to 22 letters and digits");
  if (*made == 0 || *made + txn::kRepeatableMs < now_ms) return coord::errors::TransactionExpired(id);
  if (*made > now_ms + txn::kRepeatableMs)
    return Status::InvalidArgument("quorate: the id " + id + " is of the future");
  return {};
}

}  // namespace

void Run(const PendingTransactionPtr& pending) {
  TransactionContext& context = pending->context;
  AttemptSpec& terms = pending->terms;
  const bool named = !pending->id.empty();
  if (!named) pending->id = txn::MakeTransactionId(context.wall_ms(), context.space_context.random.Next());
  if (const Status young = CheckAge(pending->id, context.wall_ms()); !young.ok()) return pending->Fail(young);
  terms.id = pending->id;
  pending->outbox.Flush();
  if (!pending->writes)
    return ReadRound(std::make_shared<Reading>(Reading{pending, std::vector<Vote>(pending->shares.size())}));
  if (named || terms.mode != CommitMode::kAlone) terms.made_ms = *txn::MadeAtMs(pending->id);
  terms.mode == CommitMode::kAlone ? TryAlone(pending) : Try(pending);
}

}  // namespace quorate::fleet::across
