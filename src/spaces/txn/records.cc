#include "spaces/txn/records.h"

#include <algorithm>
#include <utility>

#include "txn/sql/fields.h"

namespace quorate::fleet::across {
namespace {

struct Recorded {
  txn::LedgerIdentity identity;
  txn::Entry entry;  // kExpired: there is none
};
using RecordCallback = std::function<void(const Result<Recorded>&)>;

std::string IdOf(const txn::RecordName& record) {
  return record.id + "/" + std::to_string(record.attempt);
}

void ReadRecord(TransactionContext& context, const txn::RecordName& record, RecordCallback callback) {
  coord::TxnQuery query;
  for (const txn::KeyRange& range : {txn::Identify(0).next().reads.front(), txn::EntriesOf(record.id)}) {
    query.txn.success.emplace_back(coord::RangeRequest{range.first, range.end});
  }
  context.ReadLatest(coord::kSystemGroup, context.AsServer(), std::move(query),
                  [record, callback = std::move(callback)](const Result<coord::Answer>& answer) {
                    if (!answer.ok()) return callback(answer.status());
                    std::vector<txn::StoredValue> found;
                    for (const coord::ResponseOp& range : std::get<coord::TxnResponse>(answer->body).responses) {
                      for (const store::KeyValue& kv : std::get<coord::RangeResponse>(range).kvs) {
                        found.push_back({kv.key.ToString(), kv.value.ToString(), kv.create_revision, kv.mod_revision});
                      }
                    }
                    Recorded recorded{txn::ParseIdentity(found).value_or(txn::LedgerIdentity()), {}};
                    recorded.entry.outcome = txn::Outcome::kExpired;
                    for (const txn::Entry& entry : txn::ParseEntries(found)) {
                      if (entry.attempt == record.attempt) recorded.entry = entry;
                    }
                    callback(recorded);
                  });
}

void ReadOrAbortRecord(TransactionContext& context, const txn::RecordName& record, const RecordCallback& callback) {
  ReadRecord(context, record, [&context, record, callback](const Result<Recorded>& now) {
    if (!now.ok() || now->entry.outcome != txn::Outcome::kOpen ||
        context.limits.RemainingMs(now->entry, context.now_ns() / kMs) > 0)
      return callback(now);
    const txn::Decide abort(now->identity, {.id = record.id,
                                            .attempt = record.attempt,
                                            .wanted = txn::Outcome::kAbort,
                                            .why = "its limit has passed",
                                            .now_ms = context.wall_ms()});
    context.Propose(coord::kSystemGroup, context.AsServer(), {{}, RequestOf(abort.next())},
                 [&context, record, callback](const Result<std::string>&) { ReadRecord(context, record, callback); });
  });
}

Status CheckUnderRecord(const PendingTransaction& pending) {
  for (const PendingTransaction::Share& share : pending.shares) {
    if (!share.part.request->failure.empty())
      return Status::InvalidArgument("quorate: with databases, compares that fail abort: there is no `failure`");
  }
  // What is held in the ledger's space could keep out the very decision that frees it.
  if (pending.terms.groups.front() != coord::kSystemGroup) return {};
  return Status::InvalidArgument("quorate: the keys of default go with Decide");
}

// One space after the other, since none can let go for another's sake.
void PrepareNext(const PendingTransactionPtr& pending, const std::shared_ptr<std::vector<Vote>>& votes) {
  pending->Prepare(votes->size(), pending->terms, [pending, votes](Result<Vote> vote) {
    if (!vote.ok()) return pending->Retry(vote.status(), [pending, votes] { PrepareNext(pending, votes); });
    const bool yes = vote->state.compares_hold && vote->first.code == 0;
    vote->second.responses = EncodeResponses({});
    votes->push_back(*std::move(vote));
    yes && votes->size() < pending->shares.size() ? PrepareNext(pending, votes) : pending->Reply(*votes);
  });
}

}  // namespace

coord::TxnRequest RequestOf(const txn::StoreTransaction& transaction) {
  using Is = txn::Guard::Is;
  using Compare = coord::Compare;
  coord::TxnRequest request;
  for (const txn::Guard& guard : transaction.guards) {
    const bool equal = guard.is == Is::kAbsent || guard.is == Is::kUnchanged;
    request.compares.push_back({equal ? Compare::Result::kEqual : Compare::Result::kGreater,
                                guard.is == Is::kUnchanged ? Compare::Target::kMod : Compare::Target::kCreate,
                                guard.key,
                                {},
                                guard.revision,
                                {}});
  }
  for (const txn::Write& write : transaction.writes) {
    if (write.value) {
      request.success.emplace_back(coord::PutRequest{write.key, Bytes(*write.value)});
    } else {
      request.success.emplace_back(coord::DeleteRangeRequest{write.key, {}});
    }
  }
  return request;
}

txn::RecordName RecordOf(const AttemptSpec& terms) {
  const std::size_t slash = terms.id.find('/');
  if (slash == std::string::npos) return {terms.id, 0};
  return {terms.id.substr(0, slash),
          static_cast<std::uint32_t>(txn::Number(std::string_view(terms.id).substr(slash + 1)))};
}

void PrepareUnder(const txn::RecordName& record, const PendingTransactionPtr& pending) {
  if (const Status sound = CheckUnderRecord(*pending); !sound.ok()) return pending->Fail(sound);
  ReadRecord(pending->context, record, [record, pending](const Result<Recorded>& now) {
    if (!now.ok()) return pending->Retry(now.status(), [record, pending] { PrepareUnder(record, pending); });
    if (now->entry.outcome != txn::Outcome::kOpen) {
      return pending->Fail(Status::FailedPrecondition(
          "quorate: transaction " + record.id + " is not open: " + std::string(txn::OutcomeName(now->entry.outcome))));
    }
    pending->context.limits.RemainingMs(now->entry, pending->context.now_ns() / kMs);  // starts the timer
    AttemptSpec& terms = pending->terms;
    terms.attempt = pending->context.NewAttempt();
    terms.mode = CommitMode::kRecord;
    terms.id = IdOf(record);
    terms.made_ms = std::max<std::uint64_t>(now->entry.begun_ms, 1);
    terms.may_wait = true;
    PrepareNext(pending, std::make_shared<std::vector<Vote>>());
  });
}

void FinishUnder(TransactionContext& context, Outbox& outbox, const txn::RecordName& record, std::vector<GroupId> groups,
                 std::function<void(Result<txn::Outcome>)> done) {
  ReadOrAbortRecord(
      context, record,
      [&context, &outbox, record, groups = std::move(groups), done = std::move(done)](const Result<Recorded>& now) {
        if (!now.ok()) return done(now.status());
        const txn::Outcome outcome = now->entry.outcome;
        const bool decided = outcome == txn::Outcome::kCommit || outcome == txn::Outcome::kAbort;
        if (!decided && !QUORATE_BUG(across_open_record_taken_for_aborted)) return done(outcome);
        const Step step{{},
                        {Move::Verb::kFinish, outcome == txn::Outcome::kCommit ? Stage::kFirst : Stage::kAborted},
                        IdOf(record)};
        const auto finish = [&outbox, groups, step](std::size_t i, const Done& finished) {
          outbox.Send(groups[i], step, true, [finished](const Result<Settled>& settled) {
            finished(IsDeleted(settled.status()) ? Status() : settled.status());
          });
        };
        context.ForEach(groups.size(), finish,
                     [done, outcome](const Status& all) { all.ok() ? done(outcome) : done(all); });
      });
}

}  // namespace quorate::fleet::across
