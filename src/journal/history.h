// Defines a query for the history of one space, and builds its answer from the lines of one or more journals. A long
// history comes in pages. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "journal/line.h"

namespace quorate::journal {

struct Query {
  GroupId group;
  LogIndex after = {};
  // ---- Filters. One that is empty or zero matches everything.
  std::string key = {};
  bool prefix = false;
  std::string kind = {}, caller = {};
  std::int64_t since_ms = 0, until_ms = 0;
  // If set, the page has no records, and bounds the revision that the space had when this millisecond began.
  std::int64_t revision_at_ms = 0;
};

struct Record {
  LogIndex index;
  std::int64_t time_ms = 0;
  std::vector<coord::AppliedChange> changes;
};

// The log entries in (previous, last], which were all recorded alike.
struct Period {
  enum class Level : std::uint8_t { kGap, kDeletions, kAll };

  LogIndex previous, last;
  std::int64_t from_ms = 0, until_ms = 0;  // Zero if unknown.
  Level level = Level::kGap;
  std::vector<std::string> excluded = {};
};

struct Page {
  std::vector<Record> records;
  std::vector<Period> periods;
  LogIndex last;  // The next page begins after this entry.
  bool more = false;
  Revision revision_min = 0, revision_max = INT64_MAX;
};

// Builds the page of one journal.
class PageBuilder {
 public:
  explicit PageBuilder(const Query& query) : query_(query) { page_.last = query.after; }

  // Takes the lines of the query's space in the order of the files. `scope` is from the header of the line's file.
  void Add(Line line, const coord::ChangeScope& scope);
  bool full() const;
  bool has_advanced() const { return page_.last > query_.after; }
  Page Finish(bool more) &&;

 private:
  void BoundRevision(const Line& line);
  void FillTransactionOrigin(coord::AppliedChange* change);

  const Query& query_;
  Page page_;
  std::size_t bytes_ = 0;
  std::map<std::string, coord::Origin> prepared_by_;
};

// Merges the pages that several journals have for one query. The result has each record once, in log order. Its periods
// follow one another without holes, starting at `after`: what no journal covers becomes a gap.
Page MergePages(std::vector<Page> pages, LogIndex after);

}  // namespace quorate::journal
