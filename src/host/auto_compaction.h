// AutoCompaction: forgets old revisions by itself, as --auto-compaction-mode and --auto-compaction-retention ask.
//
// Made by GroupHost, ticked with the time and the store's revision. Only the leader compacts; every member
// remembers how old its revisions are, so that whoever leads next goes on at once. Thread rule: the group's executor
// thread.
//
//   periodic: what is older than the retention goes, once an hour, or as often as the retention when that is shorter.
//   revision: all but the newest revisions go, every five minutes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "base/ids.h"

namespace quorate::host {

struct CompactionPolicy {
  enum class Mode : std::uint8_t { kOff, kPeriodic, kRevision };
  Mode mode = Mode::kOff;
  std::uint64_t retention = 0;  // nanoseconds, or revisions
  friend bool operator==(const CompactionPolicy&, const CompactionPolicy&) = default;
};

class AutoCompaction {
 public:
  AutoCompaction(CompactionPolicy policy, std::function<void(Revision)> compact);

  // `revision` and `compacted` are the store's. What was asked for and did not happen is asked for again next time.
  void Tick(std::uint64_t now_ns, Revision revision, Revision compacted, bool leads);
  const CompactionPolicy& policy() const { return policy_; }

 private:
  struct Sample {
    std::uint64_t at_ns = 0;
    Revision revision = 0;
  };

  // The newest revision that the policy lets go, or 0.
  Revision Expendable(std::uint64_t now_ns, Revision revision);

  const CompactionPolicy policy_;
  const std::uint64_t interval_ns_;
  const std::function<void(Revision)> compact_;
  std::deque<Sample> samples_;  // of periodic mode, oldest first: at most a retention's worth and one more
  std::uint64_t due_ns_ = 0;    // no compaction before; 0 = nothing was seen yet
};

}  // namespace quorate::host
