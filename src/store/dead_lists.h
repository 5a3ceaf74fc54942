// A dead list names records that compaction has removed, but whose rows are still in the tables kKv and kValue.
//
// Problem: a compaction removes a few records from every file of the history. If their rows were deleted at once, the
// engine would rewrite all those files each time, however little of each has died.
//
// Rule: from feature level 13, the compactor appends the keys of such records to the table kDead instead. The history
// is divided into regions of consecutive revisions (kRegionRevisions), and each region into stripes. A list stays
// within one stripe. Sweeper deletes the rows of some stripes, together with their lists, once half of them is dead.
//
// Why it is safe: a list is written in the batch that would have deleted its rows, and DeadRowFilter hides those rows
// from every scan that reaches compacted revisions. So a start, a snapshot and a hash see the same rows as if they had
// been deleted. In particular, a key's older record cannot come back after its tombstone has been swept. If a list is
// lost, the rows no longer add up to the state hash.
//
// docs/dev/disk-format.md has the encoding. The functions may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "store/engine.h"
#include "store/record.h"

namespace quorate::store {

// Returns the first revision of the region or stripe of that size that holds `revision`.
constexpr Revision RoundDown(Revision revision, Revision size) {
  return revision - revision % size;
}

struct DeadRecord {
  RecordKey key;
  bool apart = false;       // It also has a row of kValue.
  std::uint32_t bytes = 0;  // What it counted toward the quota.
};

struct DeadList {
  std::vector<DeadRecord> records;  // Ascending, and not empty. Their own sizes are not stored.
  std::uint64_t bytes = 0;          // The sum of their sizes.
};

// Returns the rows of kDead for `records`, one for each stripe of `stripe_size` revisions, in ascending order.
std::vector<TableWrite> EncodeDeadLists(std::vector<DeadRecord> records, Revision stripe_size);
std::optional<DeadList> DecodeDeadList(std::string_view key, std::string_view value);

// A function that behaves as EngineView::Scan.
using ScanVisitor = std::function<bool(std::string_view key, std::string_view value)>;
using TableScan = std::function<Status(Table table, std::string_view begin, std::string_view end, const ScanVisitor&)>;
TableScan ScanOf(const EngineView& view);  // `view` must outlive the result.

// Visits the lists of the revisions [first, last] in ascending order, until `visit` returns false. Blocks.
Status ScanDeadLists(const TableScan& scan, Revision first, Revision last,
                     const std::function<bool(DeadList list)>& visit);

// DeadRowFilter scans one state of the tables without the rows of dead records. It remembers the lists of one region,
// so a scan that is continued in pieces reads each list once. Not thread-safe.
class DeadRowFilter {
 public:
  explicit DeadRowFilter(TableScan scan) : scan_(std::move(scan)) {}

  // As EngineView::Scan.
  Status Scan(Table table, std::string_view begin, std::string_view end, const ScanVisitor& visit);

 private:
  Status LoadRegion(Revision region);
  bool IsDead(RecordKey key);

  const TableScan scan_;
  std::optional<Revision> region_;
  std::vector<RecordKey> dead_;  // Of region_, ascending.
  std::size_t next_ = 0;         // The first of dead_ that the present scan has not passed.
};

}  // namespace quorate::store
