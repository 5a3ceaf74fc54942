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

constexpr std::size_t kPagesMax = 50;             // of what waits to be forgotten
constexpr std::size_t kUnknownDatabasesMax = 32;  // bounds the report, because clients choose the names

bool Has(const std::vector<std::string>& names, const std::string& name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}
bool Lists(const std::vector<Prepared>& listed, const Entry& entry) {
  return std::any_of(listed.begin(), listed.end(), [&entry](const Prepared& one) {
    return one.name && one.name->transaction == entry.id && one.name->attempt == entry.attempt;
  });
}

}  // namespace

Recovery::Recovery(std::string service, Revision restored, std::vector<std::string> databases, RecoveryOptions options)
    : service_(std::move(service)), restored_(restored), options_(options) {
  for (std::string& database : databases) looks_[std::move(database)];
}

void Recovery::Put(Question what, std::string database, Prepared branch) {
  ++count_;
  const std::uint64_t ticket = ++last_ticket_;
  pending_[ticket] = {what, std::move(database), std::move(branch)};
  asks_.push_back({ticket, std::move(what)});
}

std::vector<Ask> Recovery::Next(std::uint64_t now_ms) {
  for (auto& [database, look] : looks_) {
    if (look.in_flight || look.due_ms > now_ms) continue;
    look.in_flight = true;
    Put(AskPrepared{database}, database);
    look.asked = count_;
  }
  if (ledger_due_ms_ <= now_ms) {
    ledger_due_ms_ = now_ms + options_.interval_ms;
    Put(AskOpen{});
    open_asked_ = count_;
    if (candidates_.empty()) Put(AskOldest{oldest_after_});
    Put(AskOldest{audit_after_});
    pending_.at(last_ticket_).audit = true;
  }
  return std::exchange(asks_, {});
}

std::uint64_t Recovery::due_ms() const {
  std::uint64_t due = ledger_due_ms_;
  for (const auto& [database, look] : looks_) {
    if (!look.in_flight) due = std::min(due, look.due_ms);
  }
  return due;
}

void Recovery::On(std::uint64_t ticket, const Answer& answer, std::uint64_t now_ms, std::uint64_t wall_ms) {
  wall_ms_ = wall_ms;
  const auto found = pending_.find(ticket);
  if (found == pending_.end()) return;  // answered twice
  const Pending asked = std::move(found->second);
  pending_.erase(found);
  ++count_;
  const auto* entries = std::get_if<std::vector<Entry>>(&answer);
  if (asked.database.empty()) {
    if (std::holds_alternative<AskOpen>(asked.what) && entries != nullptr) OnOpen(*entries, now_ms);
    if (std::holds_alternative<AskOldest>(asked.what) && entries != nullptr)
      asked.audit ? OnAudit(*entries) : OnOldest(*entries);
    return;
  }
  Look& look = looks_.at(asked.database);
  if (std::holds_alternative<AskPrepared>(asked.what)) {
    look.expiry_ms = std::numeric_limits<std::uint64_t>::max();
    OnListed(asked.database, &look, answer);
  } else if (std::holds_alternative<AskEntries>(asked.what) && entries != nullptr) {
    OnKnown(asked.database, &look, *entries, now_ms);
  } else if (std::holds_alternative<AskEntries>(asked.what)) {
    look.report.in_doubt = look.listed;  // the ledger did not answer
  } else if (const auto* expire = std::get_if<AskExpire>(&asked.what)) {
    Entry entry;
    entry.id = expire->id;
    entry.attempt = expire->attempt;
    const auto* outcome = std::get_if<Outcome>(&answer);
    if (outcome != nullptr && (*outcome == Outcome::kCommit || *outcome == Outcome::kAbort)) {
      End(asked.database, &look, asked.branch, entry, *outcome == Outcome::kCommit);
    } else {
      look.report.in_doubt.push_back(asked.branch);
    }
  } else if (const auto* end = std::get_if<AskEnd>(&asked.what)) {
    if (const auto* status = std::get_if<Status>(&answer)) {
      look.report.in_doubt.push_back(end->branch);
      look.report.refusal = status->message();
    }
  }
  if (look.waiting > 0) --look.waiting;
  if (look.waiting == 0) Release(asked.database, &look, now_ms);
}

// If the limit has not expired, lowers `*next_poll_ms` to the moment when it will.
bool Recovery::LimitExpired(const Entry& entry, std::uint64_t now_ms, std::uint64_t* next_poll_ms) {
  // After an outage, a decided transaction need not wait for its whole limit again. Ending it early changes no outcome.
  if (entry.outcome != Outcome::kOpen && wall_ms_ > entry.limit_ms + kIdAheadMs) return true;
  const std::uint64_t remaining_ms = limits_.RemainingMs(entry, now_ms);
  if (remaining_ms == 0) return true;
  const std::uint64_t pause_ms = std::max(remaining_ms, options_.interval_ms / 10);  // tiny limits cause no busy loop
  *next_poll_ms = std::min(*next_poll_ms, now_ms + pause_ms);
  return false;
}

// ---- A look at a database

void Recovery::OnListed(const std::string& database, Look* look, const Answer& answer) {
  look->waiting = 1;  // this answer
  const auto* prepared = std::get_if<std::vector<Prepared>>(&answer);
  if (prepared == nullptr) {
    const auto* status = std::get_if<Status>(&answer);
    look->report.problem = status == nullptr ? "an answer that is none" : status->message();
    return;
  }
  look->report = {};
  look->began = look->asked;
  look->listed.clear();
  std::set<std::string> ids;
  for (const Prepared& branch : *prepared) {
    const bool ours = branch.name && branch.name->service == service_;
    if (!ours && !(branch.name && QUORATE_BUG(txn_foreign_branch_ended))) continue;
    look->listed.push_back(branch);
    ids.insert(branch.name->transaction);
  }
  if (ids.empty()) return;
  ++look->waiting;
  Put(AskEntries{{ids.begin(), ids.end()}}, database);
}

void Recovery::OnKnown(const std::string& database, Look* look, const std::vector<Entry>& entries,
                       std::uint64_t now_ms) {
  std::map<std::pair<std::string_view, std::uint32_t>, const Entry*> known;
  for (const Entry& entry : entries) known[{entry.id, entry.attempt}] = &entry;
  for (const Prepared& branch : look->listed) {
    const std::uint32_t attempt = QUORATE_BUG(txn_outcome_of_another_attempt) ? 1 : branch.name->attempt;
    const auto entry = known.find({branch.name->transaction, attempt});
    if (entry != known.end()) {
      Judge(database, look, branch, *entry->second, now_ms);
    } else if (QUORATE_BUG(txn_unknown_branch_rolled_back)) {
      End(database, look, branch, {}, false);
    } else {
      look->report.strays.push_back(branch);
    }
  }
}

void Recovery::Judge(const std::string& database, Look* look, const Prepared& branch, const Entry& entry,
                     std::uint64_t now_ms) {
  if (!LimitExpired(entry, now_ms, &look->expiry_ms)) {  // its program is at it, and would find nothing to end
    look->report.in_doubt.push_back(branch);
    return;
  }
  if (entry.by_person && Has(entry.databases, database) && !Has(entry.found, database)) {
    look->report.in_doubt.push_back(branch);
    Entry found = entry;
    found.found.push_back(database);
    std::erase(found.missing, database);
    ++look->waiting;
    return Put(AskNoteEnded{std::move(found)}, database);  // the next look ends it
  }
  if (entry.outcome == Outcome::kCommit) return End(database, look, branch, entry, true);
  if (FromBefore(entry) && !(entry.by_person && entry.decided > restored_)) {
    look->report.awaiting_operator.push_back(branch);
    return;
  }
  if (entry.outcome == Outcome::kAbort) return End(database, look, branch, entry, false);
  if (QUORATE_BUG(txn_recovery_decides_without_the_ledger)) return End(database, look, branch, entry, false);
  ++look->waiting;
  Put(AskExpire{entry.id, entry.attempt}, database, branch);
}

void Recovery::End(const std::string& database, Look* look, const Prepared& branch, const Entry& entry, bool commit) {
  ++look->waiting;
  Put(AskEnd{database, branch, commit}, database);
  // Its outcome is kept for a while from now on, not from the decision on.
  if (entry.ended_ms == 0 && !entry.id.empty()) {
    ++look->waiting;
    Put(AskNoteEnded{entry}, database);
  }
}

void Recovery::Release(const std::string& database, Look* look, std::uint64_t now_ms) {
  look->in_flight = false;
  look->due_ms = std::min(look->expiry_ms, now_ms + options_.interval_ms);
  reports_[database] = look->report;
  reports_[database].missing = missing_[database];
  ForgetWhatHasEnded();
}

// ---- The ledger's own round

void Recovery::OnOpen(const std::vector<Entry>& entries, std::uint64_t now_ms) {
  oldest_open_ms_ = 0;
  missing_.clear();
  std::erase_if(people_, [&entries](const auto& known) {
    return std::none_of(entries.begin(), entries.end(), [&known](const Entry& entry) {
      return entry.id == known.first.first && entry.attempt == known.first.second;
    });
  });
  for (const Entry& entry : entries) {
    ReportUnknownDatabases(entry);
    if (entry.by_person) FollowPerson(entry, now_ms);
    if (entry.outcome != Outcome::kOpen) continue;
    if (oldest_open_ms_ == 0 || entry.begun_ms < oldest_open_ms_) oldest_open_ms_ = entry.begun_ms;
    if (LimitExpired(entry, now_ms, &ledger_due_ms_) && !FromBefore(entry)) Put(AskExpire{entry.id, entry.attempt});
  }
}

void Recovery::FollowPerson(const Entry& entry, std::uint64_t now_ms) {
  std::map<std::string, std::uint64_t>& lacks = people_[{entry.id, entry.attempt}];
  const std::uint64_t first = lacks.emplace("", count_).first->second;
  if (!LimitExpired(entry, now_ms, &ledger_due_ms_)) return;
  Entry seen = entry;
  bool everywhere = true;
  for (const std::string& name : entry.databases) {
    const auto look = looks_.find(name);
    const bool unseen = look == looks_.end() || look->second.began <= first || Lists(look->second.listed, entry);
    // An entry that is older than the list: a newer one tells whether recovery has ended it.
    if (unseen || lacks.emplace(name, count_).first->second >= open_asked_) {
      everywhere = false;
    } else if (!Has(entry.found, name) && !Has(entry.missing, name) && entry.decided_ms >= entry.limit_ms) {
      seen.missing.push_back(name);  // until the limit its program may have ended it, as decided
    }
  }
  for (const std::string& name : seen.missing) missing_[name].push_back(entry.id);
  if (seen.missing.size() != entry.missing.size()) {
    Put(AskNoteEnded{std::move(seen)});
  } else if (everywhere && entry.missing.empty()) {
    Put(AskClose{entry});
  }
}

void Recovery::OnAudit(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) ReportUnknownDatabases(entry);
  audit_after_ = entries.size() >= options_.page ? entries.back().id : "";
  if (!audit_after_.empty()) return;
  std::erase_if(reports_, [this](const auto& report) {
    return !looks_.contains(report.first) && !unknown_databases_.contains(report.first);
  });
  unknown_databases_.clear();
}

void Recovery::ReportUnknownDatabases(const Entry& entry) {
  for (const std::string& name : entry.databases) {
    if (looks_.contains(name) || !IsDatabaseName(name) || unknown_databases_.size() >= kUnknownDatabasesMax) continue;
    unknown_databases_.insert(name);
    std::string& problem = reports_[name].problem;
    if (!problem.empty()) continue;
    problem = "transaction " + entry.id +
              " names this database, but recovery's file of databases does not, so its branches are never ended";
  }
}

void Recovery::OnOldest(const std::vector<Entry>& entries) {
  // What cannot go, since its database is away, holds up nothing behind it.
  // Ids begin with their time: behind a young one nothing is old.
  const bool more =
      entries.size() >= options_.page && MadeAtMs(entries.back().id).value_or(0) + options_.retention_ms <= wall_ms_;
  oldest_after_ = more ? entries.back().id : "";
  const std::size_t before = candidates_.size();
  for (const Entry& entry : entries) {
    const std::uint64_t over = std::max(entry.decided_ms, entry.ended_ms);
    if (entry.outcome == Outcome::kOpen || wall_ms_ < over + options_.retention_ms || FromBefore(entry)) continue;
    candidates_.push_back({entry, count_});
  }
  // Programs may decide many pages between two looks, and as many have to go.
  if (more && candidates_.size() > before && candidates_.size() < kPagesMax * options_.page)
    Put(AskOldest{oldest_after_});
}

bool Recovery::HasEnded(const Candidate& candidate) const {
  const Entry& entry = candidate.entry;
  // Of a database that is not configured any more nobody can say it: a person resolves it.
  if (!std::ranges::all_of(entry.databases, [this](const std::string& name) { return looks_.contains(name); }))
    return false;
  return std::ranges::all_of(looks_, [&](const auto& named) {
    const auto& [name, look] = named;
    // An operator's outcome for an unknown transaction names no databases, so any of them may hold a branch.
    const bool must_confirm = Has(entry.databases, name) || (entry.by_person && entry.databases.empty());
    if (must_confirm && look.began <= candidate.read && !QUORATE_BUG(txn_early_list_believed)) return false;
    return !Lists(look.listed, entry);
  });
}

void Recovery::ForgetWhatHasEnded() {
  if (candidates_.empty()) return;
  std::vector<Entry> ended;
  std::erase_if(candidates_, [this, &ended](const Candidate& candidate) {
    if (!HasEnded(candidate)) return false;
    ended.push_back(candidate.entry);
    return true;
  });
  if (!ended.empty()) Put(AskForget{std::move(ended)});
  // What every database that answers has been asked about since, and is not forgotten, is read again later.
  if (std::all_of(looks_.begin(), looks_.end(), [this](const auto& look) {
        return !look.second.report.problem.empty() || candidates_.empty() ||
               look.second.began > candidates_.back().read;
      })) {
    candidates_.clear();
  }
}

std::string Recovery::Describe() const {
  std::string text = std::to_string(ledger_due_ms_) + oldest_after_;
  for (const auto& [database, look] : looks_) {
    text += "|" + database + (look.in_flight ? "+" : "-") + std::to_string(look.due_ms) + "," +
            std::to_string(look.waiting) + look.report.problem;
    for (const Prepared& branch : look.listed) text += " " + branch.raw;
    // Of the counts only their order matters.
    for (const Candidate& candidate : candidates_) {
      text += look.began > candidate.read ? "<" : look.asked > candidate.read ? "=" : ">";
    }
  }
  for (const Candidate& candidate : candidates_) text += "|" + candidate.entry.id;
  for (const auto& [name, lacks] : people_) text += "|" + name.first + std::to_string(lacks.size());
  for (const auto& [ticket, pending] : pending_) {
    text += "|" + std::to_string(pending.what.index()) + pending.database + pending.branch.raw;
  }
  return text;
}

}  // namespace quorate::txn
