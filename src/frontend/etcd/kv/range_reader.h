// RangeReader: one range, read part by part at one revision, so that the reactor does other things in between.
//
// Used by LongRanges and RangeStreamCall. Thread rule: the reactor's thread.
// Invariants: the parts lie side by side and cover the range; together they say what one read at header_revision(), or
// at the revision that was asked for, would have said. A compaction above that revision ends the reading: Next then
// gives the error.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/result.h"
#include "coord/backend.h"
#include "store/key_value.h"

namespace quorate::frontend::etcd {

class RangeReader {
 public:
  static constexpr coord::PageLimits kPart = {.keys = 250, .bytes = 256 << 10};  // a tenth of a millisecond's work
  struct Part {
    std::vector<store::KeyValue> kvs;
    bool last = false;
  };

  // Whether a range is in key order and without bounds on revisions, so that its parts do not depend on each other.
  static bool Takes(const coord::RangeRequest& request);

  // REQUIRES Takes(request)
  RangeReader(coord::Backend& backend, coord::RangeRequest request);
  // For a linearizable read that has not yet waited for transactions across spaces.
  void WaitForHeldKeys() { passes_held_keys_ = false; }

  // `done` may be called from inside, and must keep this alive. One part at a time, none after the last.
  void Next(const coord::RequestContext& context, const coord::PageLimits& limits,
            std::function<void(Result<Part>)> done);

  Revision header_revision() const { return header_revision_; }  // the newest at the first part
  std::int64_t count() const { return count_; }                  // all keys so far, whatever the limit
  bool more() const { return limit_ > 0 && count_ > limit_; }

 private:
  bool passes_held_keys_ = true;
  coord::Backend& backend_;
  coord::RangeRequest rest_;
  const std::int64_t limit_;  // 0 = none
  std::int64_t taken_ = 0;
  std::int64_t count_ = 0;
  Revision header_revision_ = 0;
};

}  // namespace quorate::frontend::etcd
