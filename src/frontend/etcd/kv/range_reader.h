// RangeReader: one range, read part by part at one revision, so that the reactor does other things in between.
//
// Used by LongRanges and RangeStreamCall. Thread rule: the reactor's thread.
// Invariants: the parts lie side by side and cover the range; together they say what one read at header_revision(), or
// at the revision that was asked for, would have said. Unless the revision is pinned, a compaction above it ends
// the reading, and Next returns the error.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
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
    WorkTimes times = {};
  };

  // Whether a range is in key order, so that its parts do not depend on each other.
  static bool Takes(const coord::RangeRequest& request);

  // REQUIRES Takes(request)
  RangeReader(coord::Backend& backend, coord::RangeRequest request,
              std::shared_ptr<coord::RangeCursor> cursor = nullptr);
  // For a linearizable read that has not yet waited for transactions across spaces.
  void WaitForHeldKeys() { passes_held_keys_ = false; }

  // `done` may be called from inside, and must keep this alive. One part at a time, none after the last.
  void Next(const coord::RequestContext& context, const coord::PageLimits& limits,
            std::function<void(Result<Part>)> done);

  Revision header_revision() const { return header_revision_; }  // the newest at the first part
  std::int64_t count() const { return count_; }                  // all keys so far, whatever the limit
  bool more() const { return more_; }
  // Makes the remaining parts only count their keys, and sets more().
  void Truncate() { more_ = true; }
  // Lets the remaining parts have the sizes of their values in the place of the values.
  void SkipValues() { rest_.sizes_only = true; }

 private:
  bool passes_held_keys_ = true;
  coord::Backend& backend_;
  coord::RangeRequest rest_;
  const std::shared_ptr<coord::RangeCursor> cursor_;
  bool more_ = false;
  const std::int64_t limit_;  // 0 = none
  std::int64_t taken_ = 0;
  std::int64_t count_ = 0;
  Revision header_revision_ = 0;
};

}  // namespace quorate::frontend::etcd
