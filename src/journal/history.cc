#include "journal/history.h"

#include <algorithm>
#include <utility>

#include "coord/changes/describe_command.h"
#include "coord/znode/paths.h"

namespace quorate::journal {
namespace {

using coord::AppliedChange;

bool ConcernsKey(const AppliedChange& change, const Query& query) {
  std::string_view key = query.key;
  // Consul's command line accepts a leading slash, and so does `quorate undo`.
  if (change.kind == coord::kConsulKeyKind && key.starts_with('/') && !change.key.starts_with('/'))
    key.remove_prefix(1);
  key = key.substr(0, coord::kChangeTextBytesMax);
  if (query.key.empty() || (query.prefix ? change.key.starts_with(key) : change.key == key)) return true;
  if (change.end.empty()) return false;
  if (change.kind == coord::kZnodeKind) return key.starts_with(coord::ChildOf(change.key, ""));
  return change.key <= key && (key < change.end || change.end == std::string_view("\0", 1));
}

bool Matches(const AppliedChange& change, const Query& query) {
  if (!query.caller.empty() && change.origin.caller != query.caller) return false;
  if (change.operation == "omitted") return true;  // Any key may be among them.
  return (query.kind.empty() || change.kind == query.kind) && ConcernsKey(change, query);
}

void AppendPeriod(Period period, std::vector<Period>* periods) {
  if (!periods->empty()) {
    Period& last = periods->back();
    const bool continues = last.previous <= period.previous && period.previous <= last.last;
    if (continues && last.level == period.level && last.excluded == period.excluded) {
      last.last = std::max(last.last, period.last);
      last.until_ms = std::max(last.until_ms, period.until_ms);
      return;
    }
  }
  periods->push_back(std::move(period));
}

// Members can differ in their settings, and one that has restarted may not know the caller of a transaction.
void MergeRecord(Record other, Record* record) {
  const auto has_caller = [](const AppliedChange& change) { return !change.origin.caller.empty(); };
  const auto detail = [&has_caller](const Record& one) {
    return std::pair(one.changes.size(), std::ranges::count_if(one.changes, has_caller));
  };
  if (detail(other) > detail(*record)) *record = std::move(other);
}

// Cuts the periods at each other's ends, and takes the most complete recording of each piece.
std::vector<Period> MergePeriods(const std::vector<Period>& periods, LogIndex after, LogIndex last) {
  struct Cut {
    std::int64_t start_ms = 0, end_ms = 0;  // Of the periods that start or end here.
    const Period* best = nullptr;           // For the piece that ends here.
  };
  std::map<LogIndex, Cut> cuts{{after, {}}, {last, {}}};
  for (const Period& period : periods) {
    std::int64_t& start_ms = cuts[period.previous].start_ms;
    if (start_ms == 0 || period.from_ms < start_ms) start_ms = period.from_ms;
    cuts[period.last].end_ms = std::max(cuts[period.last].end_ms, period.until_ms);
  }
  const auto rank = [](const Period& period) { return std::pair(period.level, -std::ssize(period.excluded)); };
  for (const Period& period : periods) {
    for (auto cut = cuts.upper_bound(period.previous); cut != cuts.end() && cut->first <= period.last; ++cut) {
      if (cut->second.best == nullptr || rank(period) > rank(*cut->second.best)) cut->second.best = &period;
    }
  }
  std::vector<Period> merged;
  for (auto cut = cuts.find(after); cut->first < last; ++cut) {
    const auto& [index, end] = *std::next(cut);
    Period piece = end.best == nullptr ? Period() : *end.best;
    piece.previous = cut->first;
    piece.last = index;
    piece.from_ms = cut->second.end_ms != 0 && end.best == nullptr ? cut->second.end_ms : cut->second.start_ms;
    if (piece.from_ms == 0) piece.from_ms = cut->second.end_ms;
    piece.until_ms = end.end_ms != 0 ? end.end_ms : end.start_ms;
    AppendPeriod(std::move(piece), &merged);
  }
  return merged;
}

}  // namespace

void PageBuilder::Add(Line line, const coord::ChangeScope& scope) {
  if (line.type == Line::Type::kGap) return;  // The next line shows the gap as well.
  if (query_.revision_at_ms != 0) BoundRevision(line);
  for (AppliedChange& change : line.changes) FillTransactionOrigin(&change);
  if (line.index <= query_.after) return;
  page_.last = std::max(page_.last, line.index);
  const Period::Level level = scope.all_writes ? Period::Level::kAll : Period::Level::kDeletions;
  // The time of a revision can lie long before the line's entries, and that of a start can lie after missed ones.
  const std::int64_t entry_ms = line.type == Line::Type::kChange ? line.time_ms : line.until_ms;
  AppendPeriod({line.previous, line.index, entry_ms != 0 ? entry_ms : line.time_ms, entry_ms, level, scope.excluded},
               &page_.periods);

  const bool in_time = line.time_ms >= query_.since_ms && (query_.until_ms == 0 || line.time_ms < query_.until_ms);
  if (!in_time || query_.revision_at_ms != 0) return;
  std::erase_if(line.changes, [this](const AppliedChange& change) { return !Matches(change, query_); });
  for (const AppliedChange& change : line.changes)
    bytes_ += sizeof change + change.key.size() + change.end.size() + change.detail.size();
  if (!line.changes.empty()) page_.records.push_back({line.index, line.time_ms, std::move(line.changes)});
}

void PageBuilder::BoundRevision(const Line& line) {
  const bool is_before = line.time_ms < query_.revision_at_ms;
  if (is_before) page_.revision_min = std::max(page_.revision_min, line.revision);
  if (line.until_ms >= query_.revision_at_ms) page_.revision_max = std::min(page_.revision_max, line.revision);
  for (const AppliedChange& change : line.changes) {
    if (is_before) {
      page_.revision_min = std::max(page_.revision_min, change.revision);
    } else {
      const bool made_revision = change.IsOfData() && change.operation != "import";
      page_.revision_max = std::min(page_.revision_max, made_revision ? change.revision - 1 : change.revision);
    }
  }
}

void PageBuilder::FillTransactionOrigin(AppliedChange* change) {
  if (change->operation == "prepare") prepared_by_["transaction " + change->key] = change->origin;
  if (change->origin.caller.empty() && prepared_by_.contains(change->detail))
    change->origin = prepared_by_[change->detail];
}

bool PageBuilder::full() const {
  constexpr std::size_t kPageBytes = 512 << 10;
  return bytes_ + page_.periods.size() * sizeof(Period) >= kPageBytes;
}

Page PageBuilder::Finish(bool more) && {
  page_.more = more;
  return std::move(page_);
}

Page MergePages(std::vector<Page> pages, LogIndex after) {
  Page merged;
  merged.last = after;
  for (const Page& page : pages) merged.last = std::max(merged.last, page.last);
  for (const Page& page : pages) {
    if (!page.more || page.last <= after) continue;
    merged.more = true;
    merged.last = std::min(merged.last, page.last);
  }
  std::map<LogIndex, Record> records;
  std::vector<Period> periods;
  for (Page& page : pages) {
    for (Record& record : page.records) {
      const LogIndex index = record.index;
      if (index <= merged.last) MergeRecord(std::move(record), &records[index]);
    }
    std::ranges::move(page.periods, std::back_inserter(periods));
    merged.revision_min = std::max(merged.revision_min, page.revision_min);
    merged.revision_max = std::min(merged.revision_max, page.revision_max);
  }
  for (auto& [index, record] : records) merged.records.push_back(std::move(record));
  merged.periods = MergePeriods(periods, after, merged.last);
  return merged;
}

}  // namespace quorate::journal
