#include "txn/sql/ledger.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/bug.h"
#include "base/prefix.h"
#include "txn/sql/fields.h"
#include "txn/sql/names.h"

namespace quorate::txn {
namespace {

constexpr std::string_view kOutcomePart = "/outcome";
constexpr std::string_view kEndedPart = "/ended";

std::string Below(std::string_view name) {
  std::string key;
  key.reserve(kLedgerPrefix.size() + name.size() + kTransactionIdMax + 3 + kOutcomePart.size());  // for what follows
  key.append(kLedgerPrefix).append(name);
  return key;
}
const std::string& ServiceKey() {
  static const std::string& key = *new std::string(Below("service"));
  return key;
}

std::string TwoDigits(std::uint32_t attempt) {
  return {static_cast<char>('0' + attempt / 10 % 10), static_cast<char>('0' + attempt % 10)};
}
std::string EntryKey(const std::string& id, std::uint32_t attempt) {
  return Below("t/") + id + "/" + TwoDigits(attempt);
}
std::string OpenKey(const std::string& id, std::uint32_t attempt) {
  return Below("open/") + id + "/" + TwoDigits(attempt);
}

std::string Hex(std::uint64_t number) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text(16, '0');
  for (std::size_t i = text.size(); i-- > 0; number >>= 4) text[i] = kDigits[number & 15];
  return text;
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

std::string IdentityText(const LedgerIdentity& identity) {
  return "id=" + identity.service + " cluster=" + Hex(identity.cluster) +
         " restored=" + std::to_string(identity.restored);
}

Status FromBefore(const std::string& id) {
  return Status::FailedPrecondition(
      "transaction " + id +
      " was begun before the store was restored: what became of it is for a person to say (quorate dtx resolve)");
}

Guard Unchanged(const LedgerIdentity& identity) {
  return {Guard::Is::kUnchanged, ServiceKey(), identity.changed};
}

// What stands there of a transaction that begins.
void AddBeginning(const BeginArguments& begun, std::uint32_t attempt, StoreTransaction* to) {
  const std::string key = EntryKey(begun.id, attempt);
  to->guards.push_back({Guard::Is::kAbsent, key});
  to->writes.push_back({key, "begun=" + std::to_string(begun.now_ms) + " limit=" + std::to_string(begun.limit_ms) +
                                 " databases=" + Join(begun.databases)});
  to->writes.push_back({OpenKey(begun.id, attempt), ""});
}

// "AA", "AA/outcome", "AA/ended" behind the id of an entry's key.
struct EntryPart {
  std::string id;
  std::uint32_t attempt = 0;
  std::string_view part;
};
std::optional<EntryPart> ParseKey(std::string_view key, std::string_view below) {
  const std::string prefix = Below(below);
  if (!key.starts_with(prefix)) return std::nullopt;
  key.remove_prefix(prefix.size());
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos || key.size() < slash + 3 || !MadeAtMs(key.substr(0, slash))) return std::nullopt;
  EntryPart part{std::string(key.substr(0, slash)), 0, key.substr(slash + 3)};
  part.attempt = static_cast<std::uint32_t>(Number(key.substr(slash + 1, 2)));
  if (part.attempt < 1 || TwoDigits(part.attempt) != key.substr(slash + 1, 2)) return std::nullopt;
  return part;
}

void Fill(std::string_view part, const StoredValue& stored, Entry* entry) {
  if (part.empty()) {
    entry->databases = Split(Field(stored.value, "databases"));
    entry->begun_ms = Number(Field(stored.value, "begun"));
    entry->limit_ms = Number(Field(stored.value, "limit"));
    entry->created = stored.created;
  } else if (part == kOutcomePart) {
    entry->outcome = stored.value.starts_with("commit") ? Outcome::kCommit : Outcome::kAbort;
    entry->decided_ms = Number(Field(stored.value, "at"));
    entry->digest = Field(stored.value, "digest");
    entry->why = Field(stored.value, "why");
    entry->decided = stored.changed;
    entry->by_person = Field(stored.value, "by") == "person";
  } else if (part == kEndedPart) {
    entry->ended_ms = Number(Field(stored.value, "at"));
    entry->found = Split(Field(stored.value, "found"));
    entry->missing = Split(Field(stored.value, "missing"));
    entry->noted = stored.changed;
  }
}

}  // namespace

std::string_view OutcomeName(Outcome outcome) {
  constexpr std::array<std::string_view, 4> kNames = {"open", "commit", "abort", "expired"};
  return kNames[static_cast<std::size_t>(outcome)];
}

std::vector<Entry> ParseEntries(const std::vector<StoredValue>& found) {
  std::map<std::pair<std::string, std::uint32_t>, Entry> entries;
  for (const StoredValue& stored : found) {
    const auto key = ParseKey(stored.key, "t/");
    if (!key) continue;
    Entry& entry = entries[{key->id, key->attempt}];
    entry.id = key->id;
    entry.attempt = key->attempt;
    Fill(key->part, stored, &entry);
  }
  std::vector<Entry> all;
  for (auto& [name, entry] : entries) {
    if (entry.created != 0) all.push_back(std::move(entry));
  }
  return all;
}

std::optional<LedgerIdentity> ParseIdentity(const std::vector<StoredValue>& found) {
  for (const StoredValue& stored : found) {
    if (stored.key != ServiceKey()) continue;
    LedgerIdentity identity{std::string(Field(stored.value, "id")), Number(Field(stored.value, "cluster"), 16),
                            static_cast<Revision>(Number(Field(stored.value, "restored"))), stored.changed};
    if (identity.service.size() == 16) return identity;
  }
  return std::nullopt;
}

KeyRange EntriesOf(const std::string& id) {
  return {Below("t/") + id + "/", PrefixEnd(Below("t/") + id + "/")};
}
KeyRange AllEntries(const std::string& after) {
  return {after.empty() ? Below("t/") : PrefixEnd(Below("t/") + after + "/"), PrefixEnd(Below("t/"))};
}
KeyRange OpenEntries(const std::string& after) {
  return {after.empty() ? Below("open/") : PrefixEnd(Below("open/") + after + "/"), PrefixEnd(Below("open/"))};
}

std::vector<std::pair<std::string, std::uint32_t>> ParseOpen(const std::vector<StoredValue>& found) {
  std::vector<std::pair<std::string, std::uint32_t>> open;
  for (const StoredValue& stored : found) {
    if (const auto key = ParseKey(stored.key, "open/"); key && key->part.empty())
      open.emplace_back(key->id, key->attempt);
  }
  return open;
}

// ---- Identify

Identify::Identify(std::uint64_t random) : random_(random) {
  next_.guards = {{Guard::Is::kAbsent, ServiceKey()}};
  next_.reads = {{ServiceKey(), ""}};
}

void Identify::Write(const LedgerIdentity& identity) {
  identity_ = identity;
  writing_ = true;
  next_ = {};
  next_.guards = {identity.changed == 0 ? Guard{Guard::Is::kAbsent, ServiceKey()} : Unchanged(identity)};
  next_.writes = {{ServiceKey(), IdentityText(identity)}};
  next_.reads = {{ServiceKey(), ""}};
}

bool Identify::On(const StoreResponse& response) {
  if (response.ran == StoreResponse::Ran::kWrites) {
    if (writing_) {
      identity_.changed = response.revision;
      return false;
    }
    Write({Hex(random_), response.cluster, 0, 0});
    return true;
  }
  std::optional<LedgerIdentity> found = ParseIdentity(response.found);
  if (!found) {  // it went in between, or somebody wrote something else there: as if there were none
    Write({Hex(random_), response.cluster, 0, response.found.empty() ? 0 : response.found.front().changed});
    return true;
  }
  if (found->cluster != response.cluster && !QUORATE_BUG(txn_restored_store_trusted)) {
    found->cluster = response.cluster;
    found->restored = response.revision;
    Write(*found);
    return true;
  }
  identity_ = *std::move(found);
  return false;
}

// ---- Begin

Begin::Begin(const LedgerIdentity& identity, BeginArguments arguments)
    : identity_(identity), arguments_(std::move(arguments)) {
  BuildRequest(1, nullptr);
}

void Begin::BuildRequest(std::uint32_t attempt, const Entry* former) {
  attempt_ = attempt;
  next_ = {};
  next_.guards = {Unchanged(identity_)};
  AddBeginning(arguments_, attempt, &next_);
  std::string former_outcome;
  if (former != nullptr) former_outcome = EntryKey(former->id, former->attempt).append(kOutcomePart);
  const bool takes_over = former != nullptr && former->outcome == Outcome::kOpen;
  if (takes_over) {
    next_.guards.push_back({Guard::Is::kAbsent, former_outcome});
  } else if (former != nullptr) {
    next_.guards.push_back({Guard::Is::kUnchanged, former_outcome, former->decided});
  }
  if (takes_over) {
    next_.writes.push_back(
        {former_outcome, "abort at=" + std::to_string(arguments_.now_ms) + " why=it was begun again"});
    next_.writes.push_back({OpenKey(former->id, former->attempt), std::nullopt});
  }
  next_.reads = {{ServiceKey(), ""}, EntriesOf(arguments_.id)};
}

bool Begin::On(const StoreResponse& response) {
  if (response.ran != StoreResponse::Ran::kReads) {
    Entry entry;
    entry.id = arguments_.id;
    entry.attempt = attempt_;
    entry.databases = arguments_.databases;
    entry.begun_ms = arguments_.now_ms;
    entry.limit_ms = arguments_.limit_ms;
    entry.created = response.revision;
    result_ = std::move(entry);
    return false;
  }
  const auto identity = ParseIdentity(response.found);
  if (!identity || identity->changed != identity_.changed) {
    stale_ = true;
    return false;
  }
  std::vector<Entry> entries = ParseEntries(response.found);
  if (entries.empty()) return true;  // it went in between: once more
  Entry& last = entries.back();
  if (last.databases != arguments_.databases) {
    result_ = Status(StatusCode::kAlreadyExists, "transaction " + last.id + " was begun with other databases (" +
                                                     Join(last.databases) + "): use another id");
    return false;
  }
  if (!arguments_.retry || last.outcome == Outcome::kCommit) {
    result_ = std::move(last);
  } else if (last.outcome == Outcome::kOpen && identity_.restored != 0 && last.created <= identity_.restored) {
    result_ = FromBefore(last.id);
  } else if (last.attempt == kAttemptsMax) {
    result_ = Status::FailedPrecondition("transaction " + last.id + " was begun too often: use another id");
  } else {
    BuildRequest(last.attempt + 1, &last);
    return true;
  }
  return false;
}

// ---- Decide

Decide::Decide(const LedgerIdentity& identity, DecideArguments arguments)
    : identity_(identity), arguments_(std::move(arguments)) {
  BuildRequest();
}

void Decide::BuildRequest() {
  next_ = {};
  const std::string key = EntryKey(arguments_.id, arguments_.attempt);
  const std::string outcome = key + std::string(kOutcomePart);
  const auto text = [this](Outcome decided, const std::string& why) {
    return std::string(OutcomeName(decided)) + " at=" + std::to_string(arguments_.now_ms) +
           (arguments_.by_person ? " by=person" : "") +
           (arguments_.digest.empty() ? "" : " digest=" + arguments_.digest) + (why.empty() ? "" : " why=" + why);
  };
  const Write closed{OpenKey(arguments_.id, arguments_.attempt), std::nullopt};
  next_.guards = {Unchanged(identity_), {Guard::Is::kExists, key}, {Guard::Is::kAbsent, outcome}};
  if (QUORATE_BUG(txn_repeated_decision_turns_outcome)) next_.guards.pop_back();
  if (!arguments_.by_person && identity_.restored != 0) {
    next_.guards.push_back({Guard::Is::kMadeAfter, key, identity_.restored});
  }
  next_.with_program = arguments_.with_program;
  next_.writes = {{outcome, text(arguments_.wanted, arguments_.why)}};
  if (!arguments_.by_person) next_.writes.push_back(closed);  // recovery does it, when it has seen the branches
  if (arguments_.with_program)
    next_.otherwise = {{outcome, text(Outcome::kAbort, "its compares did not hold")}, closed};
  if (arguments_.next) AddBeginning(*arguments_.next, 1, &next_);
  next_.reads = {{ServiceKey(), ""}, EntriesOf(arguments_.id)};
}

// A branch of it came back with a restored database: recovery ends that as the person says, and then forgets it.
void Decide::Adopt() {
  adopted_ = true;
  const std::string now = std::to_string(arguments_.now_ms);
  next_.guards = {Unchanged(identity_), {Guard::Is::kAbsent, EntryKey(arguments_.id, arguments_.attempt)}};
  next_.writes.resize(1);  // the outcome
  next_.writes.push_back(
      {EntryKey(arguments_.id, arguments_.attempt), "begun=" + now + " limit=" + now + " databases="});
}

bool Decide::On(const StoreResponse& response) {
  if (response.ran != StoreResponse::Ran::kReads) {
    compares_failed_ = response.ran == StoreResponse::Ran::kOtherwise;
    next_begun_ = arguments_.next && !compares_failed_;
    result_ = compares_failed_ ? Outcome::kAbort : arguments_.wanted;
    return false;
  }
  const auto identity = ParseIdentity(response.found);
  if (!identity || identity->changed != identity_.changed) {
    stale_ = true;
    return false;
  }
  const std::vector<Entry> entries = ParseEntries(response.found);
  const auto entry = std::find_if(entries.begin(), entries.end(),
                                  [this](const Entry& one) { return one.attempt == arguments_.attempt; });
  if (entry == entries.end() && arguments_.by_person) {
    Adopt();
    return true;
  }
  if (entry == entries.end()) {
    result_ = Outcome::kExpired;
  } else if (entry->outcome == Outcome::kOpen && arguments_.next) {  // it may be the next one's id that is taken
    arguments_.next.reset();
    BuildRequest();
    return true;
  } else if (entry->outcome == Outcome::kOpen) {
    result_ = FromBefore(entry->id);
  } else if (entry->outcome == Outcome::kCommit && arguments_.wanted == Outcome::kCommit &&
             !arguments_.digest.empty() && !entry->digest.empty() && entry->digest != arguments_.digest) {
    result_ = Status(StatusCode::kAlreadyExists,
                     "transaction " + entry->id + " committed something else: this id was used before");
  } else {
    result_ = entry->outcome;
    repeated_ = true;
    compares_failed_ = entry->outcome == Outcome::kAbort && entry->why == "its compares did not hold";
  }
  return false;
}

// ---- The rest

StoreTransaction NeverUsed(const std::string& id) {
  const std::string key = EntryKey(id, 1);
  StoreTransaction never;
  never.guards = {{Guard::Is::kExists, key}, {Guard::Is::kAbsent, key + std::string(kOutcomePart)}};
  never.writes = {{key, std::nullopt}, {OpenKey(id, 1), std::nullopt}};
  return never;
}

StoreTransaction NoteEnded(const Entry& entry, std::uint64_t now_ms) {
  const std::string key = EntryKey(entry.id, entry.attempt);
  const std::string ended = key + std::string(kEndedPart);
  StoreTransaction note;
  note.guards = {
      {Guard::Is::kExists, key + std::string(kOutcomePart)},
      entry.noted == 0 ? Guard{Guard::Is::kAbsent, ended} : Guard{Guard::Is::kUnchanged, ended, entry.noted}};
  note.writes = {{ended, "at=" + std::to_string(now_ms) + (entry.found.empty() ? "" : " found=" + Join(entry.found)) +
                             (entry.missing.empty() ? "" : " missing=" + Join(entry.missing))}};
  return note;
}

StoreTransaction Close(const Entry& entry) {
  StoreTransaction close;
  close.guards = {{Guard::Is::kExists, EntryKey(entry.id, entry.attempt) + std::string(kOutcomePart)}};
  close.writes = {{OpenKey(entry.id, entry.attempt), std::nullopt}};
  return close;
}

StoreTransaction Forget(const Entry& entry) {
  const std::string key = EntryKey(entry.id, entry.attempt);
  StoreTransaction forget;
  forget.guards = {{Guard::Is::kUnchanged, key + std::string(kOutcomePart), entry.decided}};
  forget.writes = {{key, std::nullopt},
                   {key + std::string(kOutcomePart), std::nullopt},
                   {key + std::string(kEndedPart), std::nullopt}};
  if (entry.by_person) forget.writes.push_back({OpenKey(entry.id, entry.attempt), std::nullopt});
  return forget;
}

StoreTransaction AcceptRestored(const LedgerIdentity& identity) {
  LedgerIdentity accepted = identity;
  accepted.restored = 0;
  StoreTransaction accept;
  accept.guards = {Unchanged(identity)};
  accept.writes = {{ServiceKey(), IdentityText(accepted)}};
  return accept;
}

}  // namespace quorate::txn
