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

void Try(const OrderPtr& order);

class Asking final : public Proceeding {
 public:
  explicit Asking(const OrderPtr& order)
      : Proceeding(order->outbox, order->terms,
                   txn::Attempt::ForAsker(order->shares.size(), order->terms.way == Way::kClassic, order->terms.patient,
                                          order->first_place)),
        order_(order),
        votes_(order->shares.size()) {
    terms_.attempt = order->context.NewAttempt();
    order->context.undecided.insert(terms_.attempt);
  }

 private:
  using Trouble = txn::Attempt::Trouble;

  void Prepare(const txn::Attempt::Request& request) override {
    order_->Prepare(request.place, terms_, [this, self = shared_from_this(), request](Result<Vote> vote) {
      vote.ok() ? OnVote(request, *std::move(vote)) : OnFailure(request, vote.status());
      GoOn();
    });
  }

  void OnVote(const txn::Attempt::Request& request, Vote vote) {
    ++(vote.repeated ? repeats_ : yeses_);
    vote.repeated ? attempt_.On(request, Trouble::kRefused) : attempt_.On(request, vote.standing);
    if (!vote.standing.compares_hold) terms_.compares_failed = true;
    votes_[request.place] = std::move(vote);
  }

  void OnFailure(const txn::Attempt::Request& request, const Status& why) {
    if (why_.ok() || why.code() != StatusCode::kUnavailable) why_ = why;  // what lasts says more than what passes
    const bool perhaps = coord::MayHaveHappened(why) || IsDeleted(why);
    vote_unheard_ = vote_unheard_ || coord::MayHaveHappened(why);
    attempt_.On(request, perhaps ? Trouble::kSilent : Trouble::kRefused);
  }

  bool IsUrgent() const override { return order_->revisions || terms_.patient || attempt_.outcome() != Stage::kFirst; }

  void OnCommitted(std::size_t place, Revision revision) override {
    if (awaits_revisions_) votes_[place].revision = revision;
  }

  void OnOutcome(Stage outcome) override {
    Order& order = *order_;
    order.context.undecided.erase(terms_.attempt);
    if (repeats_ == votes_.size()) return order.Answer(votes_);
    if (yeses_ == votes_.size() && (IsCommitted(outcome) || BranchIsRefused())) {
      awaits_revisions_ = IsCommitted(outcome) && order.revisions && order.writes;
      if (!awaits_revisions_) order.Answer(std::exchange(votes_, {}));  // finishing may take long, and needs none
      return;
    }
    // What has committed without its votes being heard is told by the next attempt, as a repeat.
    if (outcome != Stage::kAborted && order.writes) order.in_doubt = true;
    // A resolver may have committed it in a space that was then deleted by force, and that space can be restored.
    if (vote_unheard_ && attempt_.has_lost_a_space() && order.writes) order.in_doubt = true;
    if (repeats_ != 0 && yeses_ != 0 && order.retries >= kHalfKnownTries) {
      return order.Fail(
          Status::FailedPrecondition("quorate: transaction " + order.id +
                                     " has run before, but one of its spaces was restored or made anew since"));
    }
    order.terms.patient = repeats_ == 0 && coord::ReasonOf(why_) == coord::Reason::kHeld;
    order.Retry(why_.ok() ? coord::errors::AttemptOvertaken() : why_, [again = order_] { Try(again); });
  }

  void OnOver() override {
    if (awaits_revisions_) order_->Answer(votes_);
  }

  bool BranchIsRefused() const {
    return std::ranges::any_of(
        votes_, [this](const Vote& vote) { return (terms_.compares_failed ? vote.second : vote.first).code != 0; });
  }

  const OrderPtr order_;
  std::vector<Vote> votes_;
  std::size_t yeses_ = 0, repeats_ = 0;
  Status why_;
  bool awaits_revisions_ = false;
  bool vote_unheard_ = false;
};

void Try(const OrderPtr& order) {
  TransactionContext& context = order->context;
  for (const GroupId group : order->terms.groups) {
    if (!context.silent.contains(group)) continue;
    return context.Barrier(group, order->deadline_ns, [order, group](const Status& passed) {
      if (!passed.ok()) return order->Retry(InSpace(passed, order->context.NameOf(group)), [order] { Try(order); });
      order->context.silent.erase(group);
      Try(order);
    });
  }
  order->outbox.Flush();  // what has ended lets go of its keys first
  std::make_shared<Asking>(order)->GoOn();
}

void TryAlone(const OrderPtr& order) {
  order->terms.attempt = order->context.NewAttempt();
  order->Prepare(0, order->terms, [order](const Result<Vote>& vote) {
    if (vote.ok()) return order->Answer({*vote});
    order->in_doubt = order->in_doubt || (order->writes && coord::MayHaveHappened(vote.status()));
    if (order->terms.made_ms == 0 || !IsSilence(vote.status())) return order->Fail(vote.status());
    order->Retry(vote.status(), [order] { TryAlone(order); });
  });
}

// Rounds of reads, until one finds nothing changed: then all spaces were so at the moment before it began.
struct Reading {
  OrderPtr order;
  std::vector<Vote> votes;
  int overtaken = -1;
  std::size_t awaited = 0;
  bool changed = false;
  Status why = {};
};

void ReadRound(const std::shared_ptr<Reading>& reading);

void AfterRound(const std::shared_ptr<Reading>& reading) {
  Order& order = *reading->order;
  if (!reading->why.ok()) return order.Retry(std::exchange(reading->why, {}), [reading] { ReadRound(reading); });
  const bool alone = order.terms.way == Way::kAlone;
  if (!reading->changed || (alone && reading->votes.front().standing.sealed) || QUORATE_BUG(across_reader_sees_half))
    return order.Answer(reading->votes);
  if (++reading->overtaken < kOvertakenReadsMax) return ReadRound(reading);
  order.terms.patient = true;
  alone ? TryAlone(reading->order) : Try(reading->order);
}

void ReadRound(const std::shared_ptr<Reading>& reading) {
  Order& order = *reading->order;
  reading->awaited = order.shares.size();
  reading->changed = false;
  for (std::size_t place = 0; place < order.shares.size(); ++place) {
    coord::PartQuery query{Encode(Question{order.shares[place].encoded, reading->votes[place].revision})};
    order.context.ReadLatest(order.terms.groups[place], order.ContextFor(place), std::move(query),
                          [reading, place](const Result<coord::Answer>& answer) {
                            Result<Vote> vote = MessageIn<Vote>(BytesOf(answer));
                            if (!vote.ok()) {
                              reading->why = InSpace(vote.status(), reading->order->shares[place].space);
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

void Run(const OrderPtr& order) {
  TransactionContext& context = order->context;
  Terms& terms = order->terms;
  const bool named = !order->id.empty();
  if (!named) order->id = txn::MakeTransactionId(context.wall_ms(), context.space_context.random.Next());
  if (const Status young = CheckAge(order->id, context.wall_ms()); !young.ok()) return order->Fail(young);
  terms.id = order->id;
  order->outbox.Flush();
  if (!order->writes)
    return ReadRound(std::make_shared<Reading>(Reading{order, std::vector<Vote>(order->shares.size())}));
  if (named || terms.way != Way::kAlone) terms.made_ms = *txn::MadeAtMs(order->id);
  terms.way == Way::kAlone ? TryAlone(order) : Try(order);
}

}  // namespace quorate::fleet::across
