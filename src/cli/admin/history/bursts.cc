#include "cli/admin/history/bursts.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <utility>

#include "base/prefix.h"
#include "base/text.h"
#include "coord/changes/change_list.h"
#include "coord/changes/describe_command.h"
#include "coord/znode/paths.h"
#include "requests/request.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

using Change = v1::HistoryResponse::Change;

constexpr std::int64_t kBurstPauseMaxMs = 2'000;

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

// One request is always one burst. Beyond that, the printed command must not take back another caller's change.
bool Continues(const Burst& burst, const Change& change) {
  const Change& last = burst.last;
  if (change.revision() == last.revision() && change.index() == last.index()) return true;

  const bool is_alike =
      IsWriteOfValue(change) ? IsWriteOfValue(last) : change.operation() == last.operation() && !burst.has_writes;
  if (!is_alike || change.time_ms() - last.time_ms() > kBurstPauseMaxMs) return false;
  if ((change.detail() == "undo") != (last.detail() == "undo")) return false;
  if (change.revision() <= last.revision() + 1) return true;

  // To skip what lies between, undo needs a record of each change of that kind. A write with a detail, and an ACL, are
  // also recorded where ordinary writes are not.
  const bool is_recorded_like_all =
      change.operation() == "delete" || (IsWriteOfValue(change) && change.detail().empty());
  return is_recorded_like_all && !change.caller().empty();
}

Burst BurstOf(const Change& change) {
  const bool is_range = !change.end().empty();
  Burst burst{change, change, 1, is_range ? change.count() : 1, requests::UnescapeText(change.key()), is_range};
  burst.has_writes = IsWriteOfValue(change);
  burst.has_acls = change.operation() == "set-acl";
  if (change.kind() == coord::kZnodeKind) return burst;

  const std::string end = requests::UnescapeText(change.end());
  if (is_range && end != PrefixEnd(burst.key)) burst.key = CommonStart(burst.key, end);

  // The journal shortens a long key, and no argument of a command can hold a zero byte.
  const std::size_t zero = burst.key.find('\0');
  if (zero != std::string::npos || burst.key.size() == coord::kChangeTextBytesMax) {
    burst.key = burst.key.substr(0, zero);
    burst.is_prefix = true;
  }
  return burst;
}

// Unlike an ordinary quote, this keeps control characters off the terminal, and still gives the shell the exact bytes.
std::string QuoteExactly(const std::string& word) {
  if (Printable(word) == word) return ShellQuote(word);
  return "$'" + absl::StrReplaceAll(requests::EscapeText(word, SIZE_MAX), {{"'", R"(\x27)"}}) + "'";
}

}  // namespace

void BurstCollector::Add(const Change& change) {
  Burst added = BurstOf(change);
  if (!merges_ || !IsOfData(change)) {
    bursts_.push_back(std::move(added));
    return;
  }

  const Actor actor(change.caller(), requests::HostOf(change.address()), change.kind());
  const auto [newest, is_first] = newest_.try_emplace(actor, 0);
  if (is_first || !Continues(bursts_[newest->second], change)) {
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
}

std::vector<Burst> BurstCollector::Take() {
  newest_.clear();
  return std::exchange(bursts_, {});
}

std::string UndoCommandFor(const Burst& burst, const std::vector<std::string>& connection) {
  const Change& first = burst.first;
  if (!IsOfData(first) || !(first.operation() == "delete" || burst.has_writes || burst.has_acls)) return {};

  std::vector<std::string> words{"quorate", "undo"};
  if (!burst.key.starts_with('-')) words.push_back(burst.key);
  if (burst.is_prefix) words.emplace_back("--prefix");
  words.insert(words.end(), {"--to-revision", std::to_string(first.revision() - 1), "--until-revision",
                             std::to_string(burst.last.revision())});

  if (burst.has_gaps) words.insert(words.end(), {"--caller", first.caller()});
  if (burst.has_writes || burst.has_acls) words.emplace_back("--revert-changed");
  if (burst.has_writes) words.emplace_back("--remove-created");
  words.insert(words.end(), connection.begin(), connection.end());

  // The journal knows neither the port nor where the backups are.
  if (first.kind() == coord::kZnodeKind) words.insert(words.end(), {"--zookeeper", "HOST:PORT", "--from", "BACKUP"});
  if (first.kind() == coord::kConsulKeyKind) words.insert(words.end(), {"--consul", "HOST:PORT", "--from", "BACKUP"});
  if (burst.key.starts_with('-')) words.insert(words.end(), {"--", burst.key});

  std::ranges::transform(words, words.begin(), QuoteExactly);
  return absl::StrJoin(words, " ");
}

}  // namespace quorate::cli
