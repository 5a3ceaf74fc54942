#include "spaces/txn/ledger_participant.h"

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "base/time_units.h"
#include "txn/sql/fields.h"

namespace quorate::spaces::cross_space {
namespace {

struct LedgerRecord {
  txn::LedgerIdentity identity;
  txn::Entry entry;  // The outcome is kExpired if the ledger has no such entry.
};
using RecordCallback = std::function<void(const Result<LedgerRecord>&)>;

std::string TermsIdOf(const txn::LedgerEntryId& record) {
  return record.id + "/" + std::to_string(record.attempt);
}

void ReadRecord(TransactionContext& context, const txn::LedgerEntryId& record, RecordCallback callback) {
  coord::TxnQuery query;
  for (const txn::KeyRange& range : {txn::IdentifyCall(0).next_request().reads.front(), txn::EntryRangeOf(record.id)}) {
    query.txn.success.emplace_back(coord::RangeRequest{range.first, range.end});
  }
  context.ReadLatest(
      coord::kSystemGroup, context.ServerRequestContext(), std::move(query),
      [record, callback = std::move(callback)](const Result<coord::Answer>& answer) {
        if (!answer.ok()) return callback(answer.status());
        std::vector<txn::StoredValue> found;
        for (const coord::ResponseOp& range : std::get<coord::TxnResponse>(answer->body).responses) {
          for (const store::KeyValue& kv : std::get<coord::RangeResponse>(range).kvs) {
            found.push_back({kv.key.ToString(), kv.value.ToString(), kv.create_revision, kv.mod_revision});
          }
        }
        LedgerRecord ledger_record{txn::ParseIdentity(found).value_or(txn::LedgerIdentity()), {}};
        ledger_record.entry.outcome = txn::Outcome::kExpired;
        for (const txn::Entry& entry : txn::ParseEntries(found)) {
          if (entry.attempt == record.attempt) ledger_record.entry = entry;
        }
        callback(ledger_record);
      });
}

void ReadOrAbortRecord(TransactionContext& context, const txn::LedgerEntryId& record, const RecordCallback& callback) {
  ReadRecord(context, record, [&context, record, callback](const Result<LedgerRecord>& current) {
    if (!current.ok() || current->entry.outcome != txn::Outcome::kOpen ||
        context.limit_timers.RemainingMs(current->entry, context.now_ns() / kMillisecond) > 0)
      return callback(current);
    const txn::DecideCall abort(current->identity, {.id = record.id,
                                                    .attempt = record.attempt,
                                                    .requested = txn::Outcome::kAbort,
                                                    .reason = "its limit has passed",
                                                    .now_ms = context.wall_ms()});
    context.Propose(
        coord::kSystemGroup, context.ServerRequestContext(), {{}, ToTxnRequest(abort.next_request())},
        [&context, record, callback](const Result<std::string>&) { ReadRecord(context, record, callback); });
  });
}

Status ValidateForRecord(const PendingTransaction& pending) {
  for (const PendingTransaction::Part& part : pending.parts) {
    if (!part.command.request->failure.empty())
      return Status::InvalidArgument("quorate: with databases, compares that fail abort: there is no `failure`");
  }
  // A lock in the ledger's own space could block the decision that would release it.
  if (pending.terms.groups.front() != coord::kSystemGroup) return {};
  return Status::InvalidArgument("quorate: the keys of default go with Decide");
}

// Prepares the spaces one at a time, in ascending order. These parts cannot be withdrawn to break a deadlock.
void PrepareNext(const PendingTransactionPtr& pending, const std::shared_ptr<std::vector<Vote>>& votes) {
  pending->Prepare(votes->size(), pending->terms, [pending, votes](Result<Vote> vote) {
    if (!vote.ok()) return pending->Retry(vote.status(), [pending, votes] { PrepareNext(pending, votes); });
    const bool voted_yes = vote->state.compares_hold && vote->success.code == 0;
    vote->failure.responses = EncodeResponses({});
    votes->push_back(*std::move(vote));
    voted_yes && votes->size() < pending->parts.size() ? PrepareNext(pending, votes) : pending->Reply(*votes);
  });
}

// The ledger does not name the spaces of a transaction. A standby that has the decision must know them, even if none of
// its other replicas has seen the transaction. So they are first logged in `default`, as the outcome of an empty part.
void LogParticipantsThenPrepare(const PendingTransactionPtr& pending) {
  TransactionContext& context = pending->context;
  const auto& roles = context.space_context.table().policy().roles;
  if (std::ranges::count(roles, coord::NodeRole::kStandby, &coord::NodeRoleEntry::role) == 0)
    return PrepareNext(pending, std::make_shared<std::vector<Vote>>());
  AttemptSpec list = pending->terms;
  list.mode = CommitMode::kSingleSpace;
  list.id += coord::cross_space::kParticipantsMark + std::to_string(list.digest);
  coord::PreparePart empty_part;
  empty_part.spec = coord::cross_space::Encode(list);
  empty_part.request = std::make_shared<coord::TxnRequest>();
  context.Propose(coord::kSystemGroup, context.ServerRequestContext(), {{}, std::move(empty_part)},
                  [pending](const Result<std::string>& logged) {
                    if (logged.ok()) return PrepareNext(pending, std::make_shared<std::vector<Vote>>());
                    pending->Retry(logged.status(), [pending] { LogParticipantsThenPrepare(pending); });
                  });
}

}  // namespace

coord::TxnRequest ToTxnRequest(const txn::StoreTransaction& transaction) {
  using GuardKind = txn::Condition::Type;
  using Compare = coord::Compare;
  coord::TxnRequest request;
  for (const txn::Condition& guard : transaction.conditions) {
    const bool equal = guard.type == GuardKind::kAbsent || guard.type == GuardKind::kUnchanged;
    request.compares.push_back({equal ? Compare::Result::kEqual : Compare::Result::kGreater,
                                guard.type == GuardKind::kUnchanged ? Compare::Target::kMod : Compare::Target::kCreate,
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

txn::LedgerEntryId RecordNameOf(const AttemptSpec& terms) {
  const std::size_t slash = terms.id.find('/');
  if (slash == std::string::npos) return {terms.id, 0};
  return {terms.id.substr(0, slash),
          static_cast<std::uint32_t>(ParseLeadingInteger<std::uint64_t>(std::string_view(terms.id).substr(slash + 1)))};
}

void PrepareWithRecord(const txn::LedgerEntryId& record, const PendingTransactionPtr& pending) {
  if (const Status validation = ValidateForRecord(*pending); !validation.ok()) return pending->Fail(validation);
  ReadRecord(pending->context, record, [record, pending](const Result<LedgerRecord>& current) {
    if (!current.ok())
      return pending->Retry(current.status(), [record, pending] { PrepareWithRecord(record, pending); });
    if (current->entry.outcome != txn::Outcome::kOpen) {
      return pending->Fail(Status::FailedPrecondition("quorate: transaction " + record.id + " is not open: " +
                                                      std::string(txn::OutcomeName(current->entry.outcome))));
    }
    pending->context.limit_timers.RemainingMs(current->entry,
                                              pending->context.now_ns() / kMillisecond);  // Starts the timer.
    AttemptSpec& terms = pending->terms;
    terms.attempt = pending->context.NewAttempt();
    terms.mode = CommitMode::kByLedger;
    terms.id = TermsIdOf(record);
    terms.id_time_ms = std::max<std::uint64_t>(current->entry.begin_ms, 1);
    terms.may_wait = true;
    LogParticipantsThenPrepare(pending);
  });
}

void FinishWithRecord(TransactionContext& context, Outbox& outbox, const txn::LedgerEntryId& record,
                      std::vector<GroupId> groups, std::function<void(Result<txn::Outcome>)> done) {
  ReadOrAbortRecord(
      context, record,
      [&context, &outbox, record, groups = std::move(groups),
       done = std::move(done)](const Result<LedgerRecord>& current) {
        if (!current.ok()) return done(current.status());
        const txn::Outcome outcome = current->entry.outcome;
        const bool decided = outcome == txn::Outcome::kCommit || outcome == txn::Outcome::kAbort;
        if (!decided && !QUORATE_BUG(cross_space_open_record_taken_for_aborted)) return done(outcome);
        const PartAction step{
            {},
            {Action::Type::kFinish, outcome == txn::Outcome::kCommit ? Stage::kCommittedSuccess : Stage::kAborted},
            TermsIdOf(record)};
        const auto finish = [&outbox, groups, step](std::size_t i, const Done& finished) {
          outbox.Send(groups[i], step, true, [finished](const Result<PartActionResult>& result) {
            finished(IsDeleted(result.status()) ? Status() : result.status());
          });
        };
        context.ForEach(groups.size(), finish,
                        [done, outcome](const Status& status) { status.ok() ? done(outcome) : done(status); });
      });
}

}  // namespace quorate::spaces::cross_space
