#include "cli/admin/history/bursts.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/prefix.h"
#include "base/text.h"
#include "coord/changes/change_list.h"
#include "coord/changes/describe_command.h"
#include "coord/znode/paths.h"
#include "requests/request.h"

namespace quorate::cli {
namespace {

using Change = v1::HistoryResponse::Change;

constexpr std::int64_t kBurstPauseMaxMs = 2'000;
constexpr std::string_view kLeastKey("\0", 1);  // As the end of a range, it means no end.

bool IsOfData(const Change& change) {
  return coord::AppliedChange{change.kind(), {}}.IsOfData();
}

std::string CommonStart(const std::string& one, const std::string& other) {
  return {one.begin(), std::ranges::mismatch(one, other).in1};
}

std::string CommonAncestor(const std::string& one, const std::string& other) {
  return std::string(coord::ParentOf(CommonStart(coord::ChildOf(one, ""), coord::ChildOf(other, ""))));
}

bool IsWriteOfValue(const Change& change) {
  return change.operation() == "put" || change.operation() == "create";
}

// One request is always one burst. Beyond that, the printed command must not take back another line's change.
bool Continues(const Burst& burst, const Change& change) {
  const Change& last = burst.last;
  if (change.revision() == last.revision() && change.index() == last.index()) return true;

  const bool is_alike =
      IsWriteOfValue(change) ? IsWriteOfValue(last) : change.operation() == last.operation() && !burst.has_writes;
  if (!is_alike || change.time_ms() - last.time_ms() > kBurstPauseMaxMs) return false;
  if ((change.detail() == "undo") != (last.detail() == "undo")) return false;
  if (requests::HostOf(change.address()) != requests::HostOf(last.address())) return false;

  // If others have written since the burst began, a range may have had new keys, whose names undo cannot learn.
  const bool is_adjacent = change.revision() <= last.revision() + 1;
  if (!change.end().empty()) return is_adjacent && !burst.has_gaps;
  if (is_adjacent) return true;

  // To skip what lies between, undo needs a record of each change of that kind. A write with a detail, and an ACL, are
  // also recorded where ordinary writes are not.
  const bool is_recorded_like_all =
      change.operation() == "delete" || (IsWriteOfValue(change) && change.detail().empty());
  return is_recorded_like_all && !change.caller().empty();
}

Burst BurstOf(const Change& change) {
  const bool is_range = !change.end().empty();
  const std::string key = requests::UnescapeText(change.key()), end = requests::UnescapeText(change.end());
  Burst burst{change, change, 1, is_range ? change.count() : 1, key, is_range};
  burst.has_writes = IsWriteOfValue(change);
  burst.has_acls = change.operation() == "set-acl";

  // The journal shortens a long key, so only its start is known.
  const bool is_shortened = key.size() == coord::kChangeTextBytesMax;
  burst.is_prefix = is_range || is_shortened;
  if (change.kind() == coord::kZnodeKind) {
    if (!is_shortened) return burst;
    burst.key = coord::ParentOf(key);
    burst.first_key = key;
    burst.end_key = PrefixEnd(key);
    return burst;
  }
  if (!is_range || end == PrefixEnd(key)) return burst;

  burst.key = end == kLeastKey ? "" : CommonStart(key, end);
  if (key != kLeastKey) burst.first_key = key;
  if (end != kLeastKey) burst.end_key = end.size() == coord::kChangeTextBytesMax ? PrefixEnd(end) : end;
  return burst;
}

// The history takes Consul's keys with or without a leading slash.
std::string ShownPrefixFor(const Change& change, const std::string& prefix) {
  const bool drops_slash =
      change.kind() == coord::kConsulKeyKind && prefix.starts_with('/') && !change.key().starts_with('/');
  return prefix.substr(drops_slash ? 1 : 0);
}

// Returns true for a range that is wider than what the history shows. Merged with later changes, it would also select
// hidden ones.
bool ReachesBeyond(const Burst& burst, const std::string& shown_prefix) {
  return burst.changes == 1 && !burst.key.starts_with(shown_prefix);
}

// Returns a key as the history prints it. Its first byte is escaped too if a command line would misread it: as a flag,
// as CLI11's separator "++", or as the optional slash before a key of Consul's.
std::string EscapeKey(const std::string& key, const std::string& kind) {
  const bool is_misread =
      key.starts_with('-') || key == "++" || (kind == coord::kConsulKeyKind && key.starts_with('/'));
  if (!is_misread) return requests::EscapeText(key, SIZE_MAX);
  return "\\x" + HexBytes(key.substr(0, 1)) + requests::EscapeText(key.substr(1), SIZE_MAX);
}

// POSIX shells have no common quoting for control characters, and no argument can hold a zero byte. So undo itself
// reads the escapes.
std::vector<std::string> SelectionOf(const Burst& burst) {
  const std::string& kind = burst.first.kind();
  std::vector<std::string> words{EscapeKey(burst.key, kind)};
  if (burst.is_prefix) words.emplace_back("--prefix");
  if (!burst.first_key.empty()) words.insert(words.end(), {"--first-key", EscapeKey(burst.first_key, kind)});
  if (!burst.end_key.empty()) words.insert(words.end(), {"--end-key", EscapeKey(burst.end_key, kind)});

  const auto has_escape = [](const std::string& word) { return word.find('\\') != std::string::npos; };
  if (std::ranges::any_of(words, has_escape)) words.emplace_back("--escaped");
  return words;
}

}  // namespace

void BurstCollector::Add(const Change& change) {
  Burst added = BurstOf(change);
  if (!merges_ || !IsOfData(change)) {
    bursts_.push_back(std::move(added));
    return;
  }

  const std::string shown = ShownPrefixFor(change, shown_prefix_);
  const auto [newest, is_first] = newest_.try_emplace(Actor(change.caller(), change.kind()), 0);
  if (is_first || !Continues(bursts_[newest->second], change) || ReachesBeyond(bursts_[newest->second], shown) ||
      ReachesBeyond(added, shown)) {
    newest->second = bursts_.size();
    bursts_.push_back(std::move(added));
    return;
  }

  Burst& burst = bursts_[newest->second];
  burst.has_gaps = burst.has_gaps || change.revision() > burst.last.revision() + 1;
  burst.has_writes = burst.has_writes || added.has_writes;
  burst.last = change;
  ++burst.changes;
  burst.keys += added.keys;
  burst.is_prefix = burst.is_prefix || added.is_prefix || added.key != burst.key;
  burst.key =
      change.kind() == coord::kZnodeKind ? CommonAncestor(burst.key, added.key) : CommonStart(burst.key, added.key);

  // The ancestor of some znodes can have others that the history does not show.
  const bool has_hidden_keys = !burst.key.starts_with(shown);
  burst.first_key = has_hidden_keys ? shown : "";
  burst.end_key = has_hidden_keys ? PrefixEnd(shown) : "";
}

std::vector<Burst> BurstCollector::Take() {
  newest_.clear();
  return std::exchange(bursts_, {});
}

std::string UndoCommandFor(const Burst& burst, const std::vector<std::string>& connection) {
  const Change& first = burst.first;
  if (!IsOfData(first) || !(first.operation() == "delete" || burst.has_writes || burst.has_acls)) return {};

  std::vector<std::string> words = SelectionOf(burst);
  words.insert(words.end(), {"--to-revision", std::to_string(first.revision() - 1), "--until-revision",
                             std::to_string(burst.last.revision())});

  if (burst.has_gaps) words.insert(words.end(), {"--caller", first.caller()});
  if (burst.has_writes || burst.has_acls) words.emplace_back("--revert-changed");
  if (burst.has_writes) words.emplace_back("--remove-created");
  if (burst.has_writes && burst.key.empty()) words.emplace_back("--allow-empty");
  words.insert(words.end(), connection.begin(), connection.end());

  // The journal knows neither the port nor where the backups are.
  if (first.kind() == coord::kZnodeKind) words.insert(words.end(), {"--zookeeper", "HOST:PORT", "--from", "BACKUP"});
  if (first.kind() == coord::kConsulKeyKind) words.insert(words.end(), {"--consul", "HOST:PORT", "--from", "BACKUP"});

  for (std::string& word : words) word = ShellQuote(word);
  return "quorate undo " + absl::StrJoin(words, " ");
}

}  // namespace quorate::cli
