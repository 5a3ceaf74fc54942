#include "backup/restore/uncommitted_entries.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/change.h"
#include "consensus/paxos/messages.h"
#include "consensus/raft/messages.h"
#include "consensus/zab/messages.h"

namespace quorate::server {
namespace {

// Decodes the hard state of a ReplicaLog, and reads its entries one at a time. It is fast for ascending indexes.
class ComparedLog {
 public:
  // The first error of a read is stored in `error`, and the entry counts as missing.
  ComparedLog(const ReplicaLog& log, Status* error) : log_(log), error_(error) {
    if (log.hard_state) DecodeHardState(*log.hard_state);
    committed_ = std::min(std::max(committed_, log.snapshot.last), log.end);
    term_ = std::max(term_, TermAt(log.end).value_or(0));
  }

  const ReplicaLog* operator->() const { return &log_; }
  LogIndex committed() const { return committed_; }
  std::uint64_t term() const { return term_; }  // Of the last entry. With Zab, the epoch of the last synchronization.

  std::optional<consensus::Entry> At(LogIndex index) {
    if (!index || index > log_.end || !log_.read) return std::nullopt;
    if (run_.empty() || index < run_.front().index || index > run_.back().index) {
      Result<std::vector<consensus::Entry>> run = log_.read(index);
      if (!run.ok() && error_->ok()) *error_ = run.status();
      if (!run.ok() || run->empty()) return std::nullopt;
      run_ = *std::move(run);
    }
    return run_.at(index.value - run_.front().index.value);
  }

  // For an entry that only the snapshot has, returns the snapshot's term. If another log has that term at this index,
  // the same leader wrote both entries, so the snapshot contains the other log's entry.
  std::optional<std::uint64_t> TermAt(LogIndex index) {
    if (const std::optional<consensus::Entry> entry = At(index)) return entry->ballot.number;
    if (index <= log_.snapshot.last) return log_.snapshot.ballot.number;
    return std::nullopt;
  }

  // Returns the voters at the commit index. Returns none if they are unknown or are being changed.
  std::vector<ReplicaId> CommittedVoters() {
    consensus::Membership members = log_.snapshot.last ? log_.snapshot.members : bootstrap_;
    for (LogIndex index = log_.snapshot.last.Next(); index <= committed_; index = index.Next()) {
      const std::optional<consensus::Entry> entry = At(index);
      if (!entry) return {};
      if (entry->kind == consensus::EntryKind::kMembership)
        members = consensus::DecodeChange(entry->payload).value_or(consensus::Change()).members;
    }
    return members.outgoing.empty() ? members.voters : std::vector<ReplicaId>();
  }

 private:
  void DecodeHardState(const Bytes& encoded) {
    if (log_.protocol == consensus::Protocol::kRaft) {
      const auto state = consensus::raft::DecodeHardState(encoded).value_or(consensus::raft::HardState());
      committed_ = state.commit;
      bootstrap_ = state.bootstrap;
    } else if (log_.protocol == consensus::Protocol::kZab) {
      const auto state = consensus::zab::DecodeHardState(encoded).value_or(consensus::zab::HardState());
      committed_ = state.commit;
      bootstrap_ = state.bootstrap;
      term_ = state.current.value;
    } else {
      const auto state = consensus::paxos::DecodeHardState(encoded).value_or(consensus::paxos::HardState());
      committed_ = state.chosen;
      bootstrap_ = state.bootstrap;
    }
  }

  const ReplicaLog& log_;
  Status* error_;
  LogIndex committed_;
  std::uint64_t term_ = 0;
  consensus::Membership bootstrap_;
  std::vector<consensus::Entry> run_;
};

using ComparedLogs = std::vector<ComparedLog>;

// Ignores the ballots, because Paxos proposes the same value again under a higher one.
bool HasSameValue(const consensus::Entry& a, const consensus::Entry& b) {
  return a.kind == b.kind && a.origin == b.origin && a.payload == b.payload;
}

// For Raft and Zab. Returns the last index above the commit index of `log` up to which both logs are equal, or else 0.
LogIndex LastSharedEntry(ComparedLog& log, ComparedLog& other) {
  LogIndex shared;
  for (LogIndex index = log.committed().Next(); index <= std::min(log->end, other->end); index = index.Next()) {
    const std::optional<std::uint64_t> term = log.TermAt(index);
    if (term && term == other.TermAt(index)) shared = index;
  }
  return shared;
}

// For Raft and Zab. Even the most up-to-date of the logs can be wrong, if the later leader's log is not among them.
LogIndex LastEntryBeforeConflictWithCommit(ComparedLog& log, ComparedLogs& all) {
  for (LogIndex index = log.committed().Next(); index <= log->end; index = index.Next()) {
    const std::optional<consensus::Entry> entry = log.At(index);
    for (ComparedLog& other : all) {
      if (!entry || index > other.committed()) continue;
      const std::optional<consensus::Entry> committed = other.At(index);
      if (committed && committed->ballot != entry->ballot) return index.Prev();
    }
  }
  return log->end;
}

LogIndex LastEntryOfNewestHistory(ComparedLog& log, ComparedLogs& all) {
  const auto rank = [](const ComparedLog& each) { return std::tuple(each.term(), each->end, each->replica); };
  ComparedLog& newest = *std::ranges::max_element(all, {}, rank);
  if (log.term() == newest.term()) return log->end;  // Both are parts of one leader's log.

  LogIndex last = std::max(log.committed(), LastSharedEntry(log, newest));
  for (ComparedLog& other : all) {
    if (other.committed() > last) last = std::max(last, std::min(LastSharedEntry(log, other), other.committed()));
  }
  return last;
}

bool MayBeChosen(const consensus::Entry& entry, ComparedLogs& all) {
  bool is_doubted = false;
  for (ComparedLog& other : all) {
    const std::optional<consensus::Entry> theirs = other.At(entry.index);
    const bool is_chosen_there = entry.index <= other.committed();
    if (theirs && HasSameValue(*theirs, entry)) {
      if (is_chosen_there) return true;
    } else if (is_chosen_there || (theirs && theirs->ballot > entry.ballot)) {
      is_doubted = true;
    }
  }
  return !is_doubted;
}

LogIndex LastSlotThatMayBeChosen(ComparedLog& log, ComparedLogs& all) {
  for (LogIndex index = log.committed().Next(); index <= log->end; index = index.Next()) {
    const std::optional<consensus::Entry> entry = log.At(index);
    if (entry && !MayBeChosen(*entry, all)) return index.Prev();
  }
  return log->end;
}

// Returns true if `lacks` holds for so many voters that the others are no majority. Of a voter whose directory was
// given in several copies, it must hold for each.
bool RulesOutMajority(const std::vector<ReplicaId>& voters, ComparedLogs& all,
                      const std::function<bool(ComparedLog&)>& lacks) {
  std::size_t lacking_voters = 0;
  for (const ReplicaId voter : voters) {
    const auto is_of_voter = [voter](const ComparedLog& log) { return log->replica == voter; };
    const auto may_have_it = [&](ComparedLog& log) { return is_of_voter(log) && !(log->is_whole && lacks(log)); };
    if (std::ranges::any_of(all, is_of_voter) && std::ranges::none_of(all, may_have_it)) ++lacking_voters;
  }
  return !voters.empty() && 2 * lacking_voters >= voters.size();
}

// Lowers each of `last_usable` to the last entry that a majority may have stored.
void DiscardMinorityEntries(ComparedLogs& all, std::vector<LogIndex>* last_usable) {
  const auto rank = [](const ComparedLog& each) { return std::pair(each.committed(), each->replica); };
  ComparedLog& furthest = *std::ranges::max_element(all, {}, rank);
  const LogIndex committed = furthest.committed();
  const auto is_whole = [](const ComparedLog& log) { return log->is_whole; };
  if (std::ranges::max(*last_usable) <= committed || std::ranges::count_if(all, is_whole) < 2) return;

  const std::vector<ReplicaId> voters = furthest.CommittedVoters();
  const bool has_older_copies = RulesOutMajority(voters, all, [&](ComparedLog& log) { return log->end < committed; });
  if (has_older_copies) return;

  for (std::size_t i = 0; i < all.size(); ++i) {
    for (LogIndex index = committed.Next(); index <= last_usable->at(i); index = index.Next()) {
      const std::optional<consensus::Entry> entry = all[i].At(index);
      if (!entry) break;
      const auto lacks_entry = [&](ComparedLog& log) {
        const std::optional<consensus::Entry> theirs = log.At(index);
        return log->end < index || (theirs && !HasSameValue(*theirs, *entry));
      };
      if (RulesOutMajority(voters, all, lacks_entry)) last_usable->at(i) = index.Prev();
      if (entry->kind == consensus::EntryKind::kMembership) break;  // Later entries may have had other voters.
    }
  }
}

}  // namespace

Result<std::vector<LogIndex>> FindLastUsableEntries(const std::vector<ReplicaLog>& logs) {
  Status error;
  ComparedLogs all;
  all.reserve(logs.size());
  for (const ReplicaLog& log : logs) all.emplace_back(log, &error);

  std::vector<LogIndex> last_usable;
  last_usable.reserve(logs.size());
  for (ComparedLog& log : all) {
    if (log->protocol == consensus::Protocol::kPaxos) {
      last_usable.push_back(LastSlotThatMayBeChosen(log, all));
    } else {
      last_usable.push_back(std::min(LastEntryOfNewestHistory(log, all), LastEntryBeforeConflictWithCommit(log, all)));
    }
  }
  if (!all.empty()) DiscardMinorityEntries(all, &last_usable);
  RETURN_IF_ERROR(error);
  return last_usable;
}

}  // namespace quorate::server
