// DiskFailureTracker decides when disk errors have lasted so long that the node must stop. Transient errors are
// retried, but a leader with a dead disk would stall the whole cluster. A full disk never counts as fatal; disk_full()
// reports it instead. The first failure is logged, and so is the recovery from write failures.
//
// It runs on the store's executor.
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

  // These record the result of a write or read. They return the error with which the node should stop, or OK to
  // continue. The caller handles DATA_LOSS separately.
  Status OnWritten(const Status& status, std::uint64_t now_ns);
  Status OnRead(const Status& status, std::uint64_t now_ns);
  bool disk_full() const { return disk_full_; }  // Callable from any thread.

 private:
  struct FailurePeriod {
    std::uint64_t first_ns = 0;
    std::uint64_t last_ns = 0;
  };
  static constexpr std::size_t kReadFailuresMax = 64;

  bool TimedOut(const FailurePeriod& period) const { return period.last_ns - period.first_ns >= timeout_ns_; }

  const std::uint64_t timeout_ns_;
  std::optional<FailurePeriod> write_failures_;
  // Keyed by error message, which names the file, because reads of other files may succeed. An entry expires after
  // `timeout_ns_` without a repeat.
  std::map<std::string, FailurePeriod> read_failures_;
  std::atomic<bool> disk_full_ = false;
};

}  // namespace quorate::store
