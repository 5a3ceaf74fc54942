#include "undo/recorded_changes.h"

#include <algorithm>
#include <optional>

#include "coord/changes/describe_command.h"
#include "coord/znode/paths.h"
#include "requests/request.h"
#include "undo/history_reader.h"

namespace quorate::cli::undo {
namespace {

using Period = v1::HistoryResponse::Period;

constexpr std::string_view kUnboundedEnd("\0", 1);

std::optional<RecordedChange> ToRecordedChange(const v1::HistoryResponse::Change& change) {
  using enum RecordedChange::Type;
  static const std::map<std::string, RecordedChange::Type> types = {
      {"create", kCreate}, {"put", kPut}, {"set-acl", kSetAcl}, {"delete", kDelete}, {"expire", kDelete}};
  const auto type = types.find(change.operation());
  if (type == types.end()) return std::nullopt;

  const std::string& detail = change.detail();
  const bool names_session = detail.starts_with("lease ") || detail.starts_with("session ");
  return RecordedChange{.type = type->second,
                        .revision = change.revision(),
                        .caller = requests::UnescapeText(change.caller()),
                        .key = requests::UnescapeText(change.key()),
                        .end = requests::UnescapeText(change.end()),
                        .count = change.count(),
                        .ends_session = type->second == kDelete && (names_session || change.operation() == "expire"),
                        .is_by_undo = detail == "undo"};
}

bool HasAllDeletions(const Period& period, const Options& options) {
  const auto overlaps = [&options](const std::string& escaped) {
    const std::string excluded = requests::UnescapeText(escaped);
    return options.key.starts_with(excluded) || (options.prefix && excluded.starts_with(options.key));
  };
  return period.level() != "gap" && std::ranges::none_of(period.excluded(), overlaps);
}

// Returns a revision at which the newest of the periods that are not complete had ended. Zero means that there is none.
template <class IsComplete>
Result<Revision> EndOfIncompletePeriods(client::EtcdClient& client, const std::vector<Period>& periods,
                                        const IsComplete& is_complete) {
  const auto newest = std::find_if_not(periods.rbegin(), periods.rend(), is_complete);
  if (newest == periods.rend()) return Revision{0};
  if (newest == periods.rbegin() || newest->until_ms() == 0) return kNoEnd;

  ASSIGN_OR_RETURN(const RevisionBounds bounds, RevisionBoundsAt(client, newest->until_ms() + 1));
  return bounds.highest;
}

}  // namespace

RecordedChangeList CertainDeletions(const RecordedChangeList& changes, bool existed) {
  RecordedChangeList deletions;
  for (const RecordedChange* change : changes) {
    const bool is_deletion = change->type == RecordedChange::Type::kDelete;
    if (is_deletion && (existed || change->end.empty())) deletions.push_back(change);
    existed = !is_deletion;
  }
  return deletions;
}

Result<RevisionBounds> RevisionBoundsAt(client::EtcdClient& client, std::int64_t wall_ms) {
  v1::HistoryRequest request;
  request.set_revision_at_ms(wall_ms);
  HistoryReader reader(client, request);

  RevisionBounds bounds;
  for (bool more = true; more;) {
    ASSIGN_OR_RETURN(const v1::HistoryResponse page, reader.NextPage());
    bounds.lowest = std::max(bounds.lowest, page.revision_min());
    bounds.highest = std::min(bounds.highest, page.revision_max());
    more = page.more();
  }
  return bounds;
}

Result<RecordedChanges> RecordedChanges::Read(client::EtcdClient& client, const Options& options, Revision first) {
  v1::HistoryRequest request;
  request.set_key(options.key);
  request.set_prefix(options.prefix);
  request.set_kind(std::string(options.kind));
  HistoryReader reader(client, request);

  RecordedChanges recorded;
  recorded.has_znodes_ = options.kind == coord::kZnodeKind;
  std::vector<Period> periods;
  Revision last_omission = 0;
  for (bool more = true; more;) {
    ASSIGN_OR_RETURN(const v1::HistoryResponse page, reader.NextPage());
    for (const v1::HistoryResponse::Change& line : page.changes()) {
      if (line.operation() == "omitted" || line.operation() == "import") last_omission = line.revision();
      std::optional<RecordedChange> change = line.revision() >= first ? ToRecordedChange(line) : std::nullopt;
      if (change) recorded.changes_.push_back(*std::move(change));
    }
    periods.insert(periods.end(), page.periods().begin(), page.periods().end());
    more = page.more();
  }
  if (periods.empty()) return Status::FailedPrecondition("no member that answered keeps a journal of this space");

  const auto has_deletions = [&options](const Period& period) { return HasAllDeletions(period, options); };
  const auto has_writes = [&](const Period& period) { return has_deletions(period) && period.level() == "all"; };
  ASSIGN_OR_RETURN(const Revision deletions_after, EndOfIncompletePeriods(client, periods, has_deletions));
  ASSIGN_OR_RETURN(const Revision writes_after, EndOfIncompletePeriods(client, periods, has_writes));
  recorded.deletions_complete_after_ = std::max(deletions_after, last_omission);
  recorded.writes_complete_after_ = std::max(writes_after, last_omission);

  recorded.BuildIndexes();
  return recorded;
}

// A subtree consists of the znode itself, which by_key_ has, and of the range of its descendants.
std::string RecordedChanges::FirstKeyOf(const RecordedChange& range) const {
  return has_znodes_ ? coord::ChildOf(range.key, "") : range.key;
}

void RecordedChanges::BuildIndexes() {
  for (std::size_t i = 0; i < changes_.size(); ++i) {
    const RecordedChange& change = changes_[i];
    if (change.end.empty() || has_znodes_) by_key_[change.key].push_back(i);
    if (change.end.empty()) continue;
    segments_.try_emplace(FirstKeyOf(change));
    if (change.end != kUnboundedEnd) segments_.try_emplace(change.end);
  }

  for (std::size_t i = 0; i < changes_.size(); ++i) {
    const RecordedChange& change = changes_[i];
    if (change.end.empty()) continue;
    for (auto segment = segments_.find(FirstKeyOf(change)); segment != segments_.end(); ++segment) {
      if (change.end != kUnboundedEnd && segment->first >= change.end) break;
      segment->second.push_back(i);
    }
  }
}

RecordedChangeList RecordedChanges::Of(const std::string& key) const {
  RecordedChangeList list;
  if (const auto own = by_key_.find(key.substr(0, coord::kChangeTextBytesMax)); own != by_key_.end()) {
    for (const std::size_t i : own->second) list.push_back(&changes_[i]);
  }
  if (const auto next = segments_.upper_bound(key); next != segments_.begin()) {
    for (const std::size_t i : std::prev(next)->second) list.push_back(&changes_[i]);
  }
  std::ranges::sort(list);  // They all point into changes_.
  return list;
}

void RecordedChanges::Meet(const std::string& key, bool is_in_source, Revision since) {
  std::string recorded_key = key.substr(0, coord::kChangeTextBytesMax);
  if (by_key_.contains(recorded_key)) met_.insert(std::move(recorded_key));

  RecordedChangeList changes = Of(key);
  std::erase_if(changes, [since](const RecordedChange* change) { return change->revision <= since; });
  for (const RecordedChange* deletion : CertainDeletions(changes, is_in_source)) {
    if (!deletion->end.empty()) ++keys_met_[deletion];
  }
}

std::vector<std::string> RecordedChanges::MeetRemainingKeys(Revision since) {
  std::vector<std::string> keys;
  for (const auto& [key, changes] : by_key_) {
    if (!met_.contains(key)) keys.push_back(key);
  }
  for (const std::string& key : keys) Meet(key, /*is_in_source=*/false, since);
  return keys;
}

std::int64_t RecordedChanges::CountMet(const RecordedChange& range) const {
  const auto met = keys_met_.find(&range);
  return met == keys_met_.end() ? 0 : met->second;
}

}  // namespace quorate::cli::undo
