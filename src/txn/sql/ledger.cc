#include "txn/sql/ledger.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/bug.h"
#include "base/hex.h"
#include "base/prefix.h"
#include "base/quantities.h"
#include "txn/sql/fields.h"
#include "txn/sql/names.h"

namespace quorate::txn {
namespace {

constexpr std::string_view kOutcomeSuffix = "/outcome";
constexpr std::string_view kEndedSuffix = "/ended";

std::string LedgerKey(std::string_view name) {
  std::string key;
  key.reserve(kLedgerPrefix.size() + name.size() + kTransactionIdMax + 3 + kOutcomeSuffix.size());  // And any suffix.
  key.append(kLedgerPrefix).append(name);
  return key;
}
const std::string& ServiceKey() {
  static const std::string& key = *new std::string(LedgerKey("service"));
  return key;
}

std::string TwoDigits(std::uint32_t attempt) {
  return {static_cast<char>('0' + attempt / 10 % 10), static_cast<char>('0' + attempt % 10)};
}
std::string EntryKey(const std::string& id, std::uint32_t attempt) {
  return LedgerKey("t/") + id + "/" + TwoDigits(attempt);
}
std::string OpenKey(const std::string& id, std::uint32_t attempt) {
  return LedgerKey("open/") + id + "/" + TwoDigits(attempt);
}

std::string Join(const std::vector<std::string>& words) {
  std::string all;
  for (const std::string& word : words) all += (all.empty() ? "" : ",") + word;
  return all;
}
std::vector<std::string> Split(std::string_view list) {
  std::vector<std::string> words;
  while (!list.empty()) {
    const std::size_t comma = std::min(list.find(','), list.size());
    words.emplace_back(list.substr(0, comma));
    list.remove_prefix(std::min(list.size(), comma + 1));
  }
  return words;
}

std::string EncodeIdentity(const LedgerIdentity& identity) {
  return "id=" + identity.service + " cluster=" + Hex(identity.cluster, 16) +
         " restored=" + std::to_string(identity.restore_revision);
}

Status PredatesRestoreError(const std::string& id) {
  return Status::FailedPrecondition(
      "transaction " + id +
      " was begun before the store was restored: what became of it is for a person to say (quorate dtx resolve)");
}

Condition IdentityUnchanged(const LedgerIdentity& identity) {
  return {Condition::Type::kUnchanged, ServiceKey(), identity.mod_revision};
}

// Adds the condition and the writes that begin an attempt.
void AddBeginWrites(const BeginArguments& arguments, std::uint32_t attempt, StoreTransaction* transaction) {
  const std::string key = EntryKey(arguments.id, attempt);
  transaction->conditions.push_back({Condition::Type::kAbsent, key});
  transaction->writes.push_back({key, "begun=" + std::to_string(arguments.now_ms) +
                                          " limit=" + std::to_string(arguments.deadline_ms) +
                                          " databases=" + Join(arguments.databases)});
  transaction->writes.push_back({OpenKey(arguments.id, attempt), ""});
}

// The parts of a key "ID/AA", "ID/AA/outcome" or "ID/AA/ended". `part` is the text after AA.
struct EntryKeyParts {
  std::string id;
  std::uint32_t attempt = 0;
  std::string_view part;
};
std::optional<EntryKeyParts> ParseKey(std::string_view key, std::string_view directory) {
  const std::string prefix = LedgerKey(directory);
  if (!key.starts_with(prefix)) return std::nullopt;
  key.remove_prefix(prefix.size());
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos || key.size() < slash + 3 || !IdTimeMs(key.substr(0, slash))) return std::nullopt;
  EntryKeyParts part{std::string(key.substr(0, slash)), 0, key.substr(slash + 3)};
  part.attempt = static_cast<std::uint32_t>(ParseLeadingInteger<std::uint64_t>(key.substr(slash + 1, 2)));
  if (part.attempt < 1 || TwoDigits(part.attempt) != key.substr(slash + 1, 2)) return std::nullopt;
  return part;
}

void ParseEntryValue(std::string_view part, const StoredValue& stored, Entry* entry) {
  if (part.empty()) {
    entry->databases = Split(ParseField(stored.value, "databases"));
    entry->begin_ms = ParseLeadingInteger<std::uint64_t>(ParseField(stored.value, "begun"));
    entry->deadline_ms = ParseLeadingInteger<std::uint64_t>(ParseField(stored.value, "limit"));
    entry->create_revision = stored.create_revision;
  } else if (part == kOutcomeSuffix) {
    entry->outcome = stored.value.starts_with("commit") ? Outcome::kCommit : Outcome::kAbort;
    entry->decided_ms = ParseLeadingInteger<std::uint64_t>(ParseField(stored.value, "at"));
    entry->digest = ParseField(stored.value, "digest");
    entry->reason = ParseField(stored.value, "why");
    entry->decision_revision = stored.mod_revision;
    entry->by_operator = ParseField(stored.value, "by") == "person";
  } else if (part == kEndedSuffix) {
    entry->ended_ms = ParseLeadingInteger<std::uint64_t>(ParseField(stored.value, "at"));
    entry->found_in = Split(ParseField(stored.value, "found"));
    entry->missing_in = Split(ParseField(stored.value, "missing"));
    entry->ended_revision = stored.mod_revision;
  }
}

}  // namespace

std::string_view OutcomeName(Outcome outcome) {
  constexpr std::array<std::string_view, 4> kNames = {"open", "commit", "abort", "expired"};
  return kNames[static_cast<std::size_t>(outcome)];
}

std::vector<Entry> ParseEntries(const std::vector<StoredValue>& values) {
  std::map<std::pair<std::string, std::uint32_t>, Entry> entries;
  for (const StoredValue& stored : values) {
    const auto key = ParseKey(stored.key, "t/");
    if (!key) continue;
    Entry& entry = entries[{key->id, key->attempt}];
    entry.id = key->id;
    entry.attempt = key->attempt;
    ParseEntryValue(key->part, stored, &entry);
  }
  std::vector<Entry> all;
  for (auto& [name, entry] : entries) {
    if (entry.create_revision != 0) all.push_back(std::move(entry));
  }
  return all;
}

std::optional<LedgerIdentity> ParseIdentity(const std::vector<StoredValue>& values) {
  for (const StoredValue& stored : values) {
    if (stored.key != ServiceKey()) continue;
    LedgerIdentity identity{
        std::string(ParseField(stored.value, "id")),
        ParseLeadingInteger<std::uint64_t>(ParseField(stored.value, "cluster"), 16),
        static_cast<Revision>(ParseLeadingInteger<std::uint64_t>(ParseField(stored.value, "restored"))),
        stored.mod_revision};
    if (identity.service.size() == 16) return identity;
  }
  return std::nullopt;
}

KeyRange EntryRangeOf(const std::string& id) {
  return {LedgerKey("t/") + id + "/", PrefixEnd(LedgerKey("t/") + id + "/")};
}
KeyRange AllEntriesRange(const std::string& after) {
  return {after.empty() ? LedgerKey("t/") : PrefixEnd(LedgerKey("t/") + after + "/"), PrefixEnd(LedgerKey("t/"))};
}
KeyRange OpenEntriesRange(const std::string& after) {
  return {after.empty() ? LedgerKey("open/") : PrefixEnd(LedgerKey("open/") + after + "/"),
          PrefixEnd(LedgerKey("open/"))};
}

std::vector<std::pair<std::string, std::uint32_t>> ParseOpenKeys(const std::vector<StoredValue>& values) {
  std::vector<std::pair<std::string, std::uint32_t>> open;
  for (const StoredValue& stored : values) {
    if (const auto key = ParseKey(stored.key, "open/"); key && key->part.empty())
      open.emplace_back(key->id, key->attempt);
  }
  return open;
}

// ---- Identify

IdentifyCall::IdentifyCall(std::uint64_t random) : random_(random) {
  next_request_.conditions = {{Condition::Type::kAbsent, ServiceKey()}};
  next_request_.reads = {{ServiceKey(), ""}};
}

void IdentifyCall::BuildWrite(const LedgerIdentity& identity) {
  identity_ = identity;
  writing_ = true;
  next_request_ = {};
  next_request_.conditions = {identity.mod_revision == 0 ? Condition{Condition::Type::kAbsent, ServiceKey()}
                                                         : IdentityUnchanged(identity)};
  next_request_.writes = {{ServiceKey(), EncodeIdentity(identity)}};
  next_request_.reads = {{ServiceKey(), ""}};
}

bool IdentifyCall::OnResponse(const StoreResponse& response) {
  if (response.executed == StoreResponse::Executed::kWrites) {
    if (writing_) {
      identity_.mod_revision = response.revision;
      return false;
    }
    BuildWrite({Hex(random_, 16), response.cluster, 0, 0});
    return true;
  }
  std::optional<LedgerIdentity> found = ParseIdentity(response.values);
  if (!found) {  // The key was deleted in the meantime or has a foreign value. Create a new identity.
    BuildWrite(
        {Hex(random_, 16), response.cluster, 0, response.values.empty() ? 0 : response.values.front().mod_revision});
    return true;
  }
  if (found->cluster != response.cluster && !QUORATE_BUG(txn_restored_store_trusted)) {
    found->cluster = response.cluster;
    found->restore_revision = response.revision;
    BuildWrite(*found);
    return true;
  }
  identity_ = *std::move(found);
  return false;
}

// ---- Begin

BeginCall::BeginCall(const LedgerIdentity& identity, BeginArguments arguments)
    : identity_(identity), arguments_(std::move(arguments)) {
  BuildRequest(1, nullptr);
}

void BeginCall::BuildRequest(std::uint32_t attempt, const Entry* previous) {
  attempt_ = attempt;
  next_request_ = {};
  next_request_.conditions = {IdentityUnchanged(identity_)};
  AddBeginWrites(arguments_, attempt, &next_request_);
  std::string previous_outcome;
  if (previous != nullptr) previous_outcome = EntryKey(previous->id, previous->attempt).append(kOutcomeSuffix);
  const bool takes_over = previous != nullptr && previous->outcome == Outcome::kOpen;
  if (takes_over) {
    next_request_.conditions.push_back({Condition::Type::kAbsent, previous_outcome});
  } else if (previous != nullptr) {
    next_request_.conditions.push_back({Condition::Type::kUnchanged, previous_outcome, previous->decision_revision});
  }
  if (takes_over) {
    next_request_.writes.push_back(
        {previous_outcome, "abort at=" + std::to_string(arguments_.now_ms) + " why=it was begun again"});
    next_request_.writes.push_back({OpenKey(previous->id, previous->attempt), std::nullopt});
  }
  next_request_.reads = {{ServiceKey(), ""}, EntryRangeOf(arguments_.id)};
}

bool BeginCall::OnResponse(const StoreResponse& response) {
  if (response.executed != StoreResponse::Executed::kReads) {
    Entry entry;
    entry.id = arguments_.id;
    entry.attempt = attempt_;
    entry.databases = arguments_.databases;
    entry.begin_ms = arguments_.now_ms;
    entry.deadline_ms = arguments_.deadline_ms;
    entry.create_revision = response.revision;
    result_ = std::move(entry);
    return false;
  }
  const auto identity = ParseIdentity(response.values);
  if (!identity || identity->mod_revision != identity_.mod_revision) {
    stale_ = true;
    return false;
  }
  std::vector<Entry> entries = ParseEntries(response.values);
  // Recovery has deleted the earlier attempts. Starting over could repeat one that has committed.
  if (entries.empty()) {
    result_ =
        Status::FailedPrecondition("transaction " + arguments_.id +
                                   " has expired, and may have committed: check its databases before you repeat it");
    return false;
  }
  Entry& last = entries.back();
  if (last.databases != arguments_.databases) {
    result_ = Status(StatusCode::kAlreadyExists, "transaction " + last.id + " was begun with other databases (" +
                                                     Join(last.databases) + "): use another id");
    return false;
  }
  if (!arguments_.retry || last.outcome == Outcome::kCommit) {
    result_ = std::move(last);
  } else if (last.outcome == Outcome::kOpen && identity_.restore_revision != 0 &&
             last.create_revision <= identity_.restore_revision) {
    result_ = PredatesRestoreError(last.id);
  } else if (last.attempt == kAttemptsMax) {
    result_ = Status::FailedPrecondition("transaction " + last.id + " was begun too often: use another id");
  } else {
    BuildRequest(last.attempt + 1, &last);
    return true;
  }
  return false;
}

// ---- Decide

DecideCall::DecideCall(const LedgerIdentity& identity, DecideArguments arguments)
    : identity_(identity), arguments_(std::move(arguments)) {
  BuildRequest();
}

void DecideCall::BuildRequest() {
  next_request_ = {};
  const std::string key = EntryKey(arguments_.id, arguments_.attempt);
  const std::string outcome = key + std::string(kOutcomeSuffix);
  const auto text = [this](Outcome decision, const std::string& reason) {
    return std::string(OutcomeName(decision)) + " at=" + std::to_string(arguments_.now_ms) +
           (arguments_.by_operator ? " by=person" : "") +
           (arguments_.digest.empty() ? "" : " digest=" + arguments_.digest) + (reason.empty() ? "" : " why=" + reason);
  };
  const Write delete_open_key{OpenKey(arguments_.id, arguments_.attempt), std::nullopt};
  next_request_.conditions = {
      IdentityUnchanged(identity_), {Condition::Type::kExists, key}, {Condition::Type::kAbsent, outcome}};
  if (QUORATE_BUG(txn_repeated_decision_turns_outcome)) next_request_.conditions.pop_back();
  if (!arguments_.by_operator && identity_.restore_revision != 0) {
    next_request_.conditions.push_back({Condition::Type::kCreatedAfter, key, identity_.restore_revision});
  }
  next_request_.with_client_txn = arguments_.with_client_txn;
  next_request_.writes = {{outcome, text(arguments_.requested, arguments_.reason)}};
  if (!arguments_.by_operator)
    next_request_.writes.push_back(delete_open_key);  // For an operator, recovery deletes it after seeing the branches.
  if (arguments_.with_client_txn)
    next_request_.abort_writes = {{outcome, text(Outcome::kAbort, "its compares did not hold")}, delete_open_key};
  if (arguments_.begin_next) AddBeginWrites(*arguments_.begin_next, 1, &next_request_);
  next_request_.reads = {{ServiceKey(), ""}, EntryRangeOf(arguments_.id)};
}

// Creates an entry for an operator's decision on an unknown transaction, such as one whose branch came back with a
// restored database. Recovery ends the branch as decided, and later forgets the entry.
void DecideCall::BuildAdoptRequest() {
  adopted_ = true;
  const std::string now = std::to_string(arguments_.now_ms);
  next_request_.conditions = {IdentityUnchanged(identity_),
                              {Condition::Type::kAbsent, EntryKey(arguments_.id, arguments_.attempt)}};
  next_request_.writes.resize(1);  // Keeps only the write of the outcome.
  next_request_.writes.push_back(
      {EntryKey(arguments_.id, arguments_.attempt), "begun=" + now + " limit=" + now + " databases="});
}

bool DecideCall::OnResponse(const StoreResponse& response) {
  if (response.executed != StoreResponse::Executed::kReads) {
    compares_failed_ = response.executed == StoreResponse::Executed::kAbortWrites;
    began_next_ = arguments_.begin_next && !compares_failed_;
    result_ = compares_failed_ ? Outcome::kAbort : arguments_.requested;
    return false;
  }
  const auto identity = ParseIdentity(response.values);
  if (!identity || identity->mod_revision != identity_.mod_revision) {
    stale_ = true;
    return false;
  }
  const std::vector<Entry> entries = ParseEntries(response.values);
  const auto entry = std::find_if(entries.begin(), entries.end(),
                                  [this](const Entry& candidate) { return candidate.attempt == arguments_.attempt; });
  if (entry == entries.end() && arguments_.by_operator) {
    BuildAdoptRequest();
    return true;
  }
  if (entry == entries.end()) {
    result_ = Outcome::kExpired;
  } else if (entry->outcome == Outcome::kOpen && arguments_.begin_next) {  // The next id may be taken.
    arguments_.begin_next.reset();
    BuildRequest();
    return true;
  } else if (entry->outcome == Outcome::kOpen) {
    result_ = PredatesRestoreError(entry->id);
  } else if (entry->outcome == Outcome::kCommit && arguments_.requested == Outcome::kCommit &&
             !arguments_.digest.empty() && !entry->digest.empty() && entry->digest != arguments_.digest) {
    result_ = Status(StatusCode::kAlreadyExists,
                     "transaction " + entry->id + " committed something else: this id was used before");
  } else {
    result_ = entry->outcome;
    repeated_ = true;
    compares_failed_ = entry->outcome == Outcome::kAbort && entry->reason == "its compares did not hold";
  }
  return false;
}

// ---- Single transactions

StoreTransaction DeleteUnusedEntry(const std::string& id) {
  const std::string key = EntryKey(id, 1);
  StoreTransaction deletion;
  deletion.conditions = {{Condition::Type::kExists, key},
                         {Condition::Type::kAbsent, key + std::string(kOutcomeSuffix)}};
  deletion.writes = {{key, std::nullopt}, {OpenKey(id, 1), std::nullopt}};
  return deletion;
}

StoreTransaction RecordEnded(const Entry& entry, std::uint64_t now_ms) {
  const std::string key = EntryKey(entry.id, entry.attempt);
  const std::string ended = key + std::string(kEndedSuffix);
  StoreTransaction note;
  note.conditions = {{Condition::Type::kExists, key + std::string(kOutcomeSuffix)},
                     entry.ended_revision == 0 ? Condition{Condition::Type::kAbsent, ended}
                                               : Condition{Condition::Type::kUnchanged, ended, entry.ended_revision}};
  note.writes = {{ended, "at=" + std::to_string(now_ms) +
                             (entry.found_in.empty() ? "" : " found=" + Join(entry.found_in)) +
                             (entry.missing_in.empty() ? "" : " missing=" + Join(entry.missing_in))}};
  return note;
}

StoreTransaction CloseEntry(const Entry& entry) {
  StoreTransaction close;
  close.conditions = {{Condition::Type::kExists, EntryKey(entry.id, entry.attempt) + std::string(kOutcomeSuffix)}};
  close.writes = {{OpenKey(entry.id, entry.attempt), std::nullopt}};
  return close;
}

StoreTransaction ForgetEntry(const Entry& entry) {
  const std::string key = EntryKey(entry.id, entry.attempt);
  StoreTransaction forget;
  forget.conditions = {{Condition::Type::kUnchanged, key + std::string(kOutcomeSuffix), entry.decision_revision}};
  forget.writes = {{key, std::nullopt},
                   {key + std::string(kOutcomeSuffix), std::nullopt},
                   {key + std::string(kEndedSuffix), std::nullopt}};
  if (entry.by_operator) forget.writes.push_back({OpenKey(entry.id, entry.attempt), std::nullopt});
  return forget;
}

StoreTransaction AcceptRestored(const LedgerIdentity& identity) {
  LedgerIdentity accepted = identity;
  accepted.restore_revision = 0;
  StoreTransaction accept;
  accept.conditions = {IdentityUnchanged(identity)};
  accept.writes = {{ServiceKey(), EncodeIdentity(accepted)}};
  return accept;
}

}  // namespace quorate::txn
