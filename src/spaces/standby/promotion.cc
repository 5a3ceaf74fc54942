#include "spaces/standby/promotion.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/operations.h"
#include "coord/consul/store.h"
#include "coord/space/space_table.h"
#include "coord/txn/participant.h"

namespace quorate::spaces {
namespace {

namespace txn_rows = coord::cross_space;
using txn_rows::AttemptId;
using txn_rows::Stage;

bool IsDecidedByLedger(const std::string& key) {
  return key.find('/') != std::string::npos;
}

Status EndConsulSession(host::OfflineMachine& group, const std::string& id) {
  namespace consul = coord::consul;
  ASSIGN_OR_RETURN(
      const coord::CommandOutcome applied,
      group.Execute({{}, consul::EncodeOperations({consul::Op(consul::Verb::kDelete, consul::Session{.id = id})})}));
  const consul::Outcome outcome = consul::DecodeOutcome(std::get<coord::ConsulChanged>(applied.body));
  return outcome.failures.empty() ? Status() : Status::Internal(outcome.failures.front().message);
}

}  // namespace

bool MayDecideSqlTransaction(const consensus::Entry& entry) {
  // A command holds its keys as they are. See txn/sql/ledger.h for the key of an outcome.
  const std::string_view command = entry.payload.view();
  return command.find("/outcome", command.find(txn::kLedgerPrefix)) != std::string_view::npos;
}

// ---- Reading the groups

Status Promotion::Inspect(host::OfflineMachine& group) {
  if (group.machine().spaces().desired_config().closed) return Status::DataLoss("the space was deleted");
  for (const auto& [attempt, intent] : group.machine().participant().intents().all()) {
    if (intent.state.stage != Stage::kPrepared) continue;
    Transaction& transaction = transactions_[intent.spec.id];
    transaction.id_time_ms = intent.spec.id_time_ms;
    transaction.participants.insert(intent.spec.groups.begin(), intent.spec.groups.end());
    transaction.prepared[group.group()] = attempt;
    transaction.votes[attempt].push_back(intent.state);
    CountVotes(intent.spec, &transaction);
  }
  RETURN_IF_ERROR(ReadOutcomes(group));
  return ReadLedger(group);
}

void Promotion::CountVotes(const txn_rows::AttemptSpec& spec, Transaction* transaction) {
  using Vote = txn_rows::ParticipantState;
  const std::vector<Vote>& votes = transaction->votes.at(spec.attempt);
  if (spec.mode != txn_rows::CommitMode::kByVotes || votes.size() != spec.groups.size()) return;
  const bool compares_hold = std::ranges::all_of(votes, &Vote::compares_hold);
  if (!std::ranges::all_of(votes, compares_hold ? &Vote::can_run_success : &Vote::can_run_failure)) return;
  transaction->outcome = compares_hold ? Stage::kCommittedSuccess : Stage::kCommittedFailure;
  transaction->committed_attempt = spec.attempt;
}

Status Promotion::ReadOutcomes(host::OfflineMachine& group) {
  const auto visit = [&](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      if (row.table != static_cast<std::uint8_t>(store::Table::kDedup)) return Status(StatusCode::kCancelled, "done");
      AddOutcome(group.group(), row);
    }
    return Status();
  };
  const Status walked = group.Walk(visit, store::Table::kDedup);
  return walked.code() == StatusCode::kCancelled ? Status() : walked;
}

void Promotion::AddOutcome(GroupId group, const replica::SnapshotRow& row) {
  const std::optional<std::string_view> id = txn_rows::Outcomes::IdOfKey(row.key);
  if (!id) {
    const auto bounds = txn_rows::Decode<txn_rows::OutcomeBounds>(row.value.view());
    if (bounds) last_forgotten_keys_[group] = bounds->last_forgotten_key;
    return;
  }
  const auto outcome = txn_rows::Decode<txn_rows::StoredOutcome>(row.value.view());
  if (!outcome || outcome->groups.empty()) return;
  const std::size_t mark = id->find(txn_rows::kParticipantsMark);
  Transaction& transaction = transactions_[std::string(id->substr(0, mark))];
  transaction.id_time_ms = Reader(std::string_view(row.key).substr(1)).GetOrdered64();
  transaction.participants.insert(outcome->groups.begin(), outcome->groups.end());
  if (mark != std::string_view::npos) return;
  transaction.committed_in.insert(group);
  transaction.outcome = outcome->succeeded ? Stage::kCommittedSuccess : Stage::kCommittedFailure;
  transaction.committed_attempt = outcome->attempt;
}

Status Promotion::ReadLedger(host::OfflineMachine& group) {
  const txn::KeyRange range = txn::AllEntriesRange("");
  ASSIGN_OR_RETURN(const coord::RangeResponse read, group.machine().Range({range.first, range.end}));
  std::vector<txn::StoredValue> values;
  values.reserve(read.kvs.size());
  for (const store::KeyValue& kv : read.kvs)
    values.push_back({kv.key.ToString(), kv.value.ToString(), kv.create_revision, kv.mod_revision});
  for (const txn::Entry& entry : txn::ParseEntries(values)) {
    if (group.group() != coord::kSystemGroup) {
      if (entry.outcome == txn::Outcome::kOpen)
        open_in_spaces_.push_back(
            {entry.id, IncompleteTransaction::State::kUndecidedInSpace, {}, {group.group()}, entry.databases});
      continue;
    }
    const std::string key = entry.id + "/" + std::to_string(entry.attempt);
    ledger_[key] = entry;
    if (entry.outcome == txn::Outcome::kOpen) transactions_.try_emplace(key);
  }
  return Status::Ok();
}

// ---- Deciding

const txn::Entry* Promotion::FindLedgerEntry(const std::string& key) const {
  const auto found = ledger_.find(key);
  return found == ledger_.end() ? nullptr : &found->second;
}

Stage Promotion::OutcomeOf(const std::string& key, const AttemptId& attempt) const {
  const txn::Entry* entry = FindLedgerEntry(key);
  if (entry != nullptr && entry->outcome == txn::Outcome::kCommit) return Stage::kCommittedSuccess;
  const Transaction& transaction = transactions_.at(key);
  // An earlier attempt of the same id was aborted, and its writes may differ from those that were committed.
  const bool same_attempt = IsDecidedByLedger(key) || attempt == transaction.committed_attempt;
  return same_attempt ? transaction.outcome.value_or(Stage::kAborted) : Stage::kAborted;
}

bool Promotion::IsPresent(const std::string& key, const Transaction& transaction, GroupId group) const {
  if (transaction.committed_in.contains(group)) return true;
  if (const auto prepared = transaction.prepared.find(group); prepared != transaction.prepared.end())
    return txn_rows::IsCommitted(OutcomeOf(key, prepared->second));
  const auto forgotten = last_forgotten_keys_.find(group);
  return forgotten != last_forgotten_keys_.end() &&
         txn_rows::Outcomes::KeyOf(transaction.id_time_ms, key) <= forgotten->second;
}

std::optional<IncompleteTransaction> Promotion::Diagnose(const std::string& key, const Transaction& transaction) const {
  using State = IncompleteTransaction::State;
  const txn::Entry* entry = FindLedgerEntry(key);
  const txn::Outcome decision = entry == nullptr ? txn::Outcome::kExpired : entry->outcome;
  IncompleteTransaction found{key.substr(0, key.find('/'))};
  if (entry != nullptr) found.databases = entry->databases;
  if (!transaction.outcome && decision != txn::Outcome::kCommit) {
    const bool in_doubt = decision == txn::Outcome::kOpen || !transaction.prepared.empty();
    if (decision == txn::Outcome::kAbort || !in_doubt) return std::nullopt;
    found.state = IsDecidedByLedger(key) ? State::kUndecided : State::kRolledBack;
    found.missing_in.assign(transaction.participants.begin(), transaction.participants.end());
    return found;
  }
  if (IsDecidedByLedger(key))
    (decision == txn::Outcome::kCommit ? found.present_in : found.missing_in).push_back(coord::kSystemGroup);
  if (IsDecidedByLedger(key) && decision != txn::Outcome::kCommit) found.state = State::kDecisionLost;
  for (const GroupId group : transaction.participants)
    (IsPresent(key, transaction, group) ? found.present_in : found.missing_in).push_back(group);
  if (found.missing_in.empty() || QUORATE_BUG(promotion_hides_partial_transaction)) return std::nullopt;
  return found;
}

std::vector<IncompleteTransaction> Promotion::IncompleteTransactions() const {
  std::vector<IncompleteTransaction> all = open_in_spaces_;
  for (const auto& [key, transaction] : transactions_) {
    if (std::optional<IncompleteTransaction> found = Diagnose(key, transaction)) all.push_back(*std::move(found));
  }
  return all;
}

// ---- Changing a group

bool Promotion::CommitsIn(host::OfflineMachine& group) const {
  if (QUORATE_BUG(promotion_commits_at_used_revisions)) return false;
  return std::ranges::any_of(group.machine().participant().intents().all(), [this](const auto& entry) {
    const auto& [attempt, intent] = entry;
    return intent.state.stage == Stage::kPrepared && txn_rows::IsCommitted(OutcomeOf(intent.spec.id, attempt));
  });
}

Status Promotion::Prepare(host::OfflineMachine& group, std::int64_t wall_ns) {
  RETURN_IF_ERROR(FinishTransactions(group));  // First, because their intent locks would block the end of a session.
  return EndSessions(group, wall_ns);
}

Status Promotion::FinishTransactions(host::OfflineMachine& group) const {
  constexpr txn_rows::ParticipantMask kAllSpaces = UINT32_MAX;  // A sealed part ignores a sender that knows fewer.
  for (const coord::Alarm& alarm : group.machine().alarms())  // An alarm would refuse some of the commands that follow.
    RETURN_IF_ERROR(group.Execute({{}, coord::AlarmRequest{false, alarm}}).status());
  std::vector<txn_rows::PartAction> actions;
  for (const auto& [attempt, intent] : group.machine().participant().intents().all()) {
    if (intent.state.stage != Stage::kPrepared) continue;
    actions.push_back({attempt, {txn_rows::Action::Type::kFinish, OutcomeOf(intent.spec.id, attempt), kAllSpaces}});
  }
  if (actions.empty()) return Status::Ok();
  return group.Execute({{}, coord::ApplyPartActions{txn_rows::Encode(actions)}}).status();
}

Status Promotion::EndSessions(host::OfflineMachine& group, std::int64_t wall_ns) {
  coord::Machine& machine = group.machine();
  const auto end = [&group, wall_ns](coord::CommandBody ending) {
    coord::Command command{{}, std::move(ending)};
    command.envelope.wall_time_ns = wall_ns;
    if (group.Execute(command).ok()) return Status::Ok();
    command.envelope.force = {"quorate", "the standby was promoted"};  // A guard protects some of the session's keys.
    return group.Execute(command).status();
  };
  const std::vector<std::int64_t> leases = machine.Leases();
  const std::vector<SessionId> sessions = machine.NativeSessions();
  // The end of one session can end another, whose only purpose was a place in the same lock's queue.
  for (const std::int64_t lease : leases) {
    if (machine.Lease(lease, /*with_keys=*/false)) RETURN_IF_ERROR(end(coord::LeaseRevokeRequest{lease}));
  }
  for (const SessionId session : sessions) {
    if (machine.LastSequence(session)) RETURN_IF_ERROR(end(coord::CloseSessionRequest{session}));
  }
  std::vector<std::string> consul_sessions;
  for (const auto& session : machine.consul().store().All<coord::consul::Session>())
    consul_sessions.push_back(session.id);
  for (const std::string& id : consul_sessions) RETURN_IF_ERROR(EndConsulSession(group, id));
  sessions_ended_ += leases.size() + sessions.size() + consul_sessions.size();
  return Status::Ok();
}

}  // namespace quorate::spaces
