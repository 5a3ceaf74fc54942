// RecordCounts remembers how many records each revision has, so that a scan of a range of revisions can check that the
// engine returned all of them. The engine's own status is not enough: RocksDB 7.8 can skip files after a damaged block
// and report success.
//
// It covers the revisions that compaction has not passed yet. Consecutive revisions with the same number of records
// share one entry, so a stream of single puts costs no memory. Not thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"

namespace quorate::store {

class RecordCounts {
 public:
  // Counts one record. REQUIRES that no record of a later revision was added.
  void Add(Revision revision) {
    if (revision != newest_.first) BeginRevision(revision);
    ++newest_.records_each;
  }
  // Notes that compaction has removed one record of the revision that was last given to ForgetBefore.
  void RemoveFromOldest() { ++removed_from_oldest_; }
  void ForgetBefore(Revision revision);

  // Returns the number of records in [from, to]. Forgotten revisions count as empty.
  std::uint64_t Between(Revision from, Revision to) const;
  // Returns the highest revision `to` for which [from, to] has at most `records_max` records. It counts the records
  // that were removed from the oldest revision too.
  Revision LastWithin(Revision from, std::uint64_t records_max) const;

 private:
  struct Run {
    Revision first = 0;
    std::uint32_t revisions = 1;
    std::uint32_t records_each = 0;

    Revision last() const { return first + revisions - 1; }
  };

  void BeginRevision(Revision revision);

  std::vector<Run> runs_;  // Ascending, and all before newest_.
  Run newest_;             // The one revision that may still get records.
  Revision oldest_ = 0;
  std::uint64_t removed_from_oldest_ = 0;
};

}  // namespace quorate::store
