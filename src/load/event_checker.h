// EventChecker verifies that a writer and several watchers all saw the same change at each revision. They may report in
// any order. A revision is forgotten once all have reported it, so memory is proportional to the slowest watcher's lag.
// Not thread-safe.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <map>

#include "base/ids.h"
#include "base/result.h"
#include "load/kubernetes_traffic.h"

namespace quorate::cli {

class EventChecker {
 public:
  static constexpr std::size_t kWatchers = 3;
  static constexpr std::size_t kWriter = kWatchers;

  // `source` is a watcher's number or kWriter. Fails if another source reported a different change at this revision.
  Status Report(std::size_t source, ResourceKind kind, Revision revision, const ObjectChange& change);
  // Expects no events of `kind` up to `revision` from a watcher, because it has listed the objects at that revision.
  void SkipUpTo(std::size_t watcher, ResourceKind kind, Revision revision);
  // Returns the number of revisions that some source has yet to report.
  std::size_t incomplete() const { return pending_.size(); }

 private:
  struct Pending {
    ResourceKind kind;
    ObjectChange change;
    std::bitset<kWatchers + 1> reported = {};
  };

  bool IsComplete(Revision revision, const Pending& pending) const;

  std::map<Revision, Pending> pending_;
  std::array<std::array<Revision, kResourceKinds.size()>, kWatchers> skipped_ = {};
};

}  // namespace quorate::cli
