#include "coord/execution.h"

#include <utility>
#include <vector>

namespace quorate::coord {

void Execution::CommitKeys() const {
  const bool has_writes = state.timeline->has_writes();
  std::vector<store::Event> events = state.timeline->Commit();
  if (!events.empty()) {
    watches.OnApplied(keys().revision(), std::move(events));
  } else if (has_writes) {
    watches.OnLargeRevision(keys().revision());
  }
}

void Execution::GrantFreedLocks() const {
  for (LockNotice& notice : state.locks.GrantPending(now_ns())) lock_reader.OnNotice(std::move(notice));
  watches.OnApplied(keys().revision(), {});  // Tickets and tokens consume revisions without producing events.
}

}  // namespace quorate::coord
