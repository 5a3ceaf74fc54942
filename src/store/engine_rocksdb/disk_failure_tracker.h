// DiskTrouble: tells a disk that fails for a while, which is waited for, from one that does not come back, which ends
// the member: as a leader it would keep the whole cluster waiting.
//
// Used by RocksEngine for each read and write that ended. Thread rule: the store's executor. Invariants: a full disk
// is waited for without end, and out_of_room() says so; the first failure is in the log, and so is the end of it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/result.h"

namespace quorate::store {

class DiskFailureTracker {
 public:
  explicit DiskFailureTracker(std::uint64_t timeout_ns) : timeout_ns_(timeout_ns) {}

  // What to stop with, or ok. Damage is not for here.
  Status OnWritten(const Status& status, std::uint64_t now_ns);
  Status OnRead(const Status& status, std::uint64_t now_ns);
  bool disk_full() const { return disk_full_; }  // from any thread

 private:
  struct FailurePeriod {
    std::uint64_t first_ns = 0;
    std::uint64_t last_ns = 0;
  };
  static constexpr std::size_t kReadFailuresMax = 64;

  bool TimedOut(const FailurePeriod& period) const { return period.last_ns - period.first_ns >= timeout_ns_; }

  const std::uint64_t timeout_ns_;
  std::optional<FailurePeriod> write_failures_;
  // By what was said, which names the place: other reads may go well. Of the last minute, or so.
  std::map<std::string, FailurePeriod> read_failures_;
  std::atomic<bool> disk_full_ = false;
};

}  // namespace quorate::store
