#include "txn/sql/recovery.h"

#include <algorithm>
#include <limits>
#include <set>
#include <string_view>
#include <utility>

#include "base/bug.h"
#include "txn/sql/retention.h"

namespace quorate::txn {
namespace {

constexpr std::size_t kPagesMax = 50;             // Limits the pages of entries that wait to be deleted.
constexpr std::size_t kUnknownDatabasesMax = 32;  // Bounds the report, because clients choose the names.

bool Contains(const std::vector<std::string>& names, const std::string& name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}
bool HasBranchOf(const std::vector<PreparedBranch>& listed, const Entry& entry) {
  return std::any_of(listed.begin(), listed.end(), [&entry](const PreparedBranch& branch) {
    return branch.name && branch.name->transaction == entry.id && branch.name->attempt == entry.attempt;
  });
}

}  // namespace

Recovery::Recovery(std::string service, Revision restore_revision, std::vector<std::string> databases,
                   RecoveryOptions options)
    : service_(std::move(service)), restore_revision_(restore_revision), options_(options) {
  for (std::string& database : databases) polls_[std::move(database)];
}

void Recovery::Enqueue(RecoveryRequestBody body, std::string database, PreparedBranch branch) {
  ++sequence_;
  const std::uint64_t request_id = ++last_request_id_;
  pending_[request_id] = {body, std::move(database), std::move(branch)};
  requests_.push_back({request_id, std::move(body)});
}

std::vector<RecoveryRequest> Recovery::TakeRequests(std::uint64_t now_ms) {
  for (auto& [database, poll] : polls_) {
    if (poll.in_flight || poll.due_ms > now_ms) continue;
    poll.in_flight = true;
    Enqueue(ListPreparedRequest{database}, database);
    poll.requested_seq = sequence_;
  }
  if (ledger_due_ms_ <= now_ms) {
    ledger_due_ms_ = now_ms + options_.interval_ms;
    Enqueue(ListOpenRequest{});
    open_requested_seq_ = sequence_;
    if (candidates_.empty()) Enqueue(ListOldestRequest{oldest_after_});
    Enqueue(ListOldestRequest{audit_after_});
    pending_.at(last_request_id_).audit = true;
  }
  return std::exchange(requests_, {});
}

std::uint64_t Recovery::due_ms() const {
  std::uint64_t due = ledger_due_ms_;
  for (const auto& [database, poll] : polls_) {
    if (!poll.in_flight) due = std::min(due, poll.due_ms);
  }
  return due;
}

void Recovery::OnResponse(std::uint64_t request_id, const RecoveryResponse& response, std::uint64_t now_ms,
                          std::uint64_t wall_ms) {
  wall_ms_ = wall_ms;
  const auto found = pending_.find(request_id);
  if (found == pending_.end()) return;  // A duplicate response.
  const Pending request = std::move(found->second);
  pending_.erase(found);
  ++sequence_;
  const auto* entries = std::get_if<std::vector<Entry>>(&response);
  if (request.database.empty()) {
    if (std::holds_alternative<ListOpenRequest>(request.body) && entries != nullptr) OnOpenEntries(*entries, now_ms);
    if (std::holds_alternative<ListOldestRequest>(request.body) && entries != nullptr)
      request.audit ? OnAuditEntries(*entries) : OnOldestEntries(*entries);
    return;
  }
  DatabasePoll& poll = polls_.at(request.database);
  if (std::holds_alternative<ListPreparedRequest>(request.body)) {
    poll.expiry_ms = std::numeric_limits<std::uint64_t>::max();
    OnBranchesListed(request.database, &poll, response);
  } else if (std::holds_alternative<ReadEntriesRequest>(request.body) && entries != nullptr) {
    OnEntriesRead(request.database, &poll, *entries, now_ms);
  } else if (std::holds_alternative<ReadEntriesRequest>(request.body)) {
    poll.report.in_doubt = poll.listed;  // The ledger did not respond.
  } else if (const auto* expire = std::get_if<ExpireEntryRequest>(&request.body)) {
    Entry entry;
    entry.id = expire->id;
    entry.attempt = expire->attempt;
    const auto* outcome = std::get_if<Outcome>(&response);
    if (outcome != nullptr && (*outcome == Outcome::kCommit || *outcome == Outcome::kAbort)) {
      EndBranch(request.database, &poll, request.branch, entry, *outcome == Outcome::kCommit);
    } else {
      poll.report.in_doubt.push_back(request.branch);
    }
  } else if (const auto* end = std::get_if<EndBranchRequest>(&request.body)) {
    if (const auto* status = std::get_if<Status>(&response)) {
      poll.report.in_doubt.push_back(end->branch);
      poll.report.refusal = status->message();
    }
  }
  if (poll.outstanding > 0) --poll.outstanding;
  if (poll.outstanding == 0) FinishPoll(request.database, &poll, now_ms);
}

// If the limit has not expired, lowers `*next_poll_ms` to the moment when it will.
bool Recovery::LimitExpired(const Entry& entry, std::uint64_t now_ms, std::uint64_t* next_poll_ms) {
  // After an outage, a decided transaction need not wait for its whole limit again. Ending it early changes no outcome.
  if (entry.outcome != Outcome::kOpen && wall_ms_ > entry.deadline_ms + kIdClockSkewMaxMs) return true;
  const std::uint64_t remaining_ms = limit_timers_.RemainingMs(entry, now_ms);
  if (remaining_ms == 0) return true;
  const std::uint64_t pause_ms = std::max(remaining_ms, options_.interval_ms / 10);  // Avoids a busy loop.
  *next_poll_ms = std::min(*next_poll_ms, now_ms + pause_ms);
  return false;
}

// ---- Database polls

void Recovery::OnBranchesListed(const std::string& database, DatabasePoll* poll, const RecoveryResponse& response) {
  poll->outstanding = 1;  // Counts this response, which OnResponse subtracts.
  const auto* prepared = std::get_if<std::vector<PreparedBranch>>(&response);
  if (prepared == nullptr) {
    const auto* status = std::get_if<Status>(&response);
    poll->report.problem = status == nullptr ? "an answer that is none" : status->message();
    return;
  }
  poll->report = {};
  poll->listed_seq = poll->requested_seq;
  poll->listed.clear();
  poll->decided_before = std::exchange(poll->decided, {});
  std::set<std::string> ids;
  for (const PreparedBranch& branch : *prepared) {
    const bool ours = branch.name && branch.name->service == service_;
    if (!ours && !(branch.name && QUORATE_BUG(txn_foreign_branch_ended))) continue;
    poll->listed.push_back(branch);
    ids.insert(branch.name->transaction);
  }
  if (ids.empty()) return;
  ++poll->outstanding;
  Enqueue(ReadEntriesRequest{{ids.begin(), ids.end()}}, database);
}

void Recovery::OnEntriesRead(const std::string& database, DatabasePoll* poll, const std::vector<Entry>& entries,
                             std::uint64_t now_ms) {
  std::map<std::pair<std::string_view, std::uint32_t>, const Entry*> known;
  for (const Entry& entry : entries) known[{entry.id, entry.attempt}] = &entry;
  for (const PreparedBranch& branch : poll->listed) {
    const std::uint32_t attempt = QUORATE_BUG(txn_outcome_of_another_attempt) ? 1 : branch.name->attempt;
    const auto entry = known.find({branch.name->transaction, attempt});
    if (entry != known.end()) {
      ResolveBranch(database, poll, branch, *entry->second, now_ms);
    } else if (QUORATE_BUG(txn_unknown_branch_rolled_back)) {
      EndBranch(database, poll, branch, {}, false);
    } else {
      poll->report.unknown_branches.push_back(branch);
    }
  }
}

void Recovery::ResolveBranch(const std::string& database, DatabasePoll* poll, const PreparedBranch& branch,
                             const Entry& entry, std::uint64_t now_ms) {
  const bool is_decided = entry.outcome != Outcome::kOpen && !entry.by_operator;
  if (is_decided) poll->decided.insert(branch.raw_name);
  const bool is_abandoned = is_decided && poll->decided_before.contains(branch.raw_name);
  if (!is_abandoned && !LimitExpired(entry, now_ms, &poll->expiry_ms)) {  // The client may still end the branch itself.
    if (is_decided) poll->expiry_ms = std::min(poll->expiry_ms, now_ms + options_.interval_ms / 10);
    poll->report.in_doubt.push_back(branch);
    return;
  }

  if (entry.by_operator && Contains(entry.databases, database) && !Contains(entry.found_in, database)) {
    poll->report.in_doubt.push_back(branch);
    Entry found = entry;
    found.found_in.push_back(database);
    std::erase(found.missing_in, database);
    ++poll->outstanding;
    return Enqueue(RecordEndedRequest{std::move(found)}, database);  // The next poll ends the branch.
  }
  if (entry.outcome == Outcome::kCommit) return EndBranch(database, poll, branch, entry, true);
  if (PredatesRestore(entry) && !(entry.by_operator && entry.decision_revision > restore_revision_)) {
    poll->report.awaiting_operator.push_back(branch);
    return;
  }
  if (entry.outcome == Outcome::kAbort) return EndBranch(database, poll, branch, entry, false);
  if (QUORATE_BUG(txn_recovery_decides_without_the_ledger)) return EndBranch(database, poll, branch, entry, false);
  ++poll->outstanding;
  Enqueue(ExpireEntryRequest{entry.id, entry.attempt}, database, branch);
}

void Recovery::EndBranch(const std::string& database, DatabasePoll* poll, const PreparedBranch& branch,
                         const Entry& entry, bool commit) {
  ++poll->outstanding;
  Enqueue(EndBranchRequest{database, branch, commit}, database);
  // Record the end time, so that the retention period counts from now and not from the decision.
  if (entry.ended_ms == 0 && !entry.id.empty()) {
    ++poll->outstanding;
    Enqueue(RecordEndedRequest{entry}, database);
  }
}

void Recovery::FinishPoll(const std::string& database, DatabasePoll* poll, std::uint64_t now_ms) {
  poll->in_flight = false;
  poll->due_ms = std::min(poll->expiry_ms, now_ms + options_.interval_ms);
  reports_[database] = poll->report;
  reports_[database].missing = missing_[database];
  ForgetEndedEntries();
}

// ---- Ledger polls

void Recovery::OnOpenEntries(const std::vector<Entry>& entries, std::uint64_t now_ms) {
  oldest_open_ms_ = 0;
  missing_.clear();
  std::erase_if(operator_decisions_, [&entries](const auto& known) {
    return std::none_of(entries.begin(), entries.end(), [&known](const Entry& entry) {
      return entry.id == known.first.first && entry.attempt == known.first.second;
    });
  });
  for (const Entry& entry : entries) {
    ReportUnknownDatabases(entry);
    if (entry.by_operator) TrackOperatorDecision(entry, now_ms);
    if (entry.outcome != Outcome::kOpen) continue;
    if (oldest_open_ms_ == 0 || entry.begin_ms < oldest_open_ms_) oldest_open_ms_ = entry.begin_ms;
    if (LimitExpired(entry, now_ms, &ledger_due_ms_) && !PredatesRestore(entry))
      Enqueue(ExpireEntryRequest{entry.id, entry.attempt});
  }
}

void Recovery::TrackOperatorDecision(const Entry& entry, std::uint64_t now_ms) {
  std::map<std::string, std::uint64_t>& absent_since = operator_decisions_[{entry.id, entry.attempt}];
  const std::uint64_t first_read_seq = absent_since.emplace("", sequence_).first->second;
  if (!LimitExpired(entry, now_ms, &ledger_due_ms_)) return;
  Entry updated = entry;
  bool ended_everywhere = true;
  for (const std::string& name : entry.databases) {
    const auto poll = polls_.find(name);
    const bool unconfirmed =
        poll == polls_.end() || poll->second.listed_seq <= first_read_seq || HasBranchOf(poll->second.listed, entry);
    // Trust an absence only if `entry` was requested after it was seen. An older read may lack a newer `found_in`.
    if (unconfirmed || absent_since.emplace(name, sequence_).first->second >= open_requested_seq_) {
      ended_everywhere = false;
    } else if (!Contains(entry.found_in, name) && !Contains(entry.missing_in, name) &&
               entry.decided_ms >= entry.deadline_ms) {
      updated.missing_in.push_back(name);  // Had it been decided within the limit, the client could have ended it.
    }
  }
  for (const std::string& name : updated.missing_in) missing_[name].push_back(entry.id);
  if (updated.missing_in.size() != entry.missing_in.size()) {
    Enqueue(RecordEndedRequest{std::move(updated)});
  } else if (ended_everywhere && entry.missing_in.empty()) {
    Enqueue(CloseEntryRequest{entry});
  }
}

void Recovery::OnAuditEntries(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) ReportUnknownDatabases(entry);
  audit_after_ = entries.size() >= options_.page_size ? entries.back().id : "";
  if (!audit_after_.empty()) return;
  std::erase_if(reports_, [this](const auto& report) {
    return !polls_.contains(report.first) && !unknown_databases_.contains(report.first);
  });
  unknown_databases_.clear();
}

void Recovery::ReportUnknownDatabases(const Entry& entry) {
  for (const std::string& name : entry.databases) {
    if (polls_.contains(name) || !IsDatabaseName(name) || unknown_databases_.size() >= kUnknownDatabasesMax) continue;
    unknown_databases_.insert(name);
    std::string& problem = reports_[name].problem;
    if (!problem.empty()) continue;
    problem = "transaction " + entry.id +
              " names this database, but recovery's file of databases does not, so its branches are never ended";
  }
}

void Recovery::OnOldestEntries(const std::vector<Entry>& entries) {
  // Paging moves past entries that cannot be deleted, so an unreachable database does not block later entries. Ids
  // start with their creation time, so paging stops at the first page that ends with a recent id.
  const bool more = entries.size() >= options_.page_size &&
                    IdTimeMs(entries.back().id).value_or(0) + options_.retention_ms <= wall_ms_;
  oldest_after_ = more ? entries.back().id : "";
  const std::size_t before = candidates_.size();
  for (const Entry& entry : entries) {
    const std::uint64_t end_ms = std::max(entry.decided_ms, entry.ended_ms);
    if (entry.outcome == Outcome::kOpen || wall_ms_ < end_ms + options_.retention_ms || PredatesRestore(entry))
      continue;
    candidates_.push_back({entry, sequence_});
  }
  // Clients may decide many pages of entries between two polls, and deletion must keep up.
  if (more && candidates_.size() > before && candidates_.size() < kPagesMax * options_.page_size)
    Enqueue(ListOldestRequest{oldest_after_});
}

bool Recovery::HasEnded(const ForgetCandidate& candidate) const {
  const Entry& entry = candidate.entry;
  // If a database is not configured, recovery cannot confirm that its branch has ended. An operator must resolve that.
  if (!std::ranges::all_of(entry.databases, [this](const std::string& name) { return polls_.contains(name); }))
    return false;
  return std::ranges::all_of(polls_, [&](const auto& named) {
    const auto& [name, poll] = named;
    // An operator's outcome for an unknown transaction names no databases, so any of them may hold a branch.
    const bool must_confirm = Contains(entry.databases, name) || (entry.by_operator && entry.databases.empty());
    if (must_confirm && poll.listed_seq <= candidate.read_seq && !QUORATE_BUG(txn_early_list_believed)) return false;
    return !HasBranchOf(poll.listed, entry);
  });
}

void Recovery::ForgetEndedEntries() {
  if (candidates_.empty()) return;
  std::vector<Entry> ended;
  std::erase_if(candidates_, [this, &ended](const ForgetCandidate& candidate) {
    if (!HasEnded(candidate)) return false;
    ended.push_back(candidate.entry);
    return true;
  });
  if (!ended.empty()) Enqueue(ForgetEntriesRequest{std::move(ended)});
  // Once every reachable database has been listed again, drop the remaining candidates. A later poll rereads them.
  if (std::all_of(polls_.begin(), polls_.end(), [this](const auto& poll) {
        return !poll.second.report.problem.empty() || candidates_.empty() ||
               poll.second.listed_seq > candidates_.back().read_seq;
      })) {
    candidates_.clear();
  }
}

std::string Recovery::Describe() const {
  std::string text = std::to_string(ledger_due_ms_) + oldest_after_;
  for (const auto& [database, poll] : polls_) {
    text += "|" + database + (poll.in_flight ? "+" : "-") + std::to_string(poll.due_ms) + "," +
            std::to_string(poll.outstanding) + poll.report.problem;
    for (const PreparedBranch& branch : poll.listed) text += " " + branch.raw_name;
    for (const std::string& name : poll.decided) text += " decided " + name;
    for (const std::string& name : poll.decided_before) text += " decided before " + name;
    // Only the order of the sequence numbers matters.
    for (const ForgetCandidate& candidate : candidates_) {
      text += poll.listed_seq > candidate.read_seq ? "<" : poll.requested_seq > candidate.read_seq ? "=" : ">";
    }
  }
  for (const ForgetCandidate& candidate : candidates_) text += "|" + candidate.entry.id;
  for (const auto& [name, absent_since] : operator_decisions_)
    text += "|" + name.first + std::to_string(absent_since.size());
  for (const auto& [request_id, pending] : pending_) {
    text += "|" + std::to_string(pending.body.index()) + pending.database + pending.branch.raw_name;
  }
  return text;
}

}  // namespace quorate::txn
