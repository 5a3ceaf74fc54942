// DiskState decides whether this node is degraded, from observations of its own disk.
//
// The node is degraded as soon as it has a fault. A full disk and a standstill are severe at once. An overdue log write
// is severe after twice the stall timeout, so that a short stall moves the leaders but disconnects no client. Two
// overdue writes in a row are severe too, because a client's write may wait for both.
//
// After a fault has ended, the node is recovering for twice the stall timeout. That time doubles with each relapse, so
// that clients return ever more rarely to a disk that keeps failing.
//
// Not thread-safe. All times come from the monotonic clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "host/stall_tracker.h"
#include "replica/step_aside.h"

namespace quorate::spaces {

enum class DiskFault : std::uint8_t { kNone, kLogOverdue, kFull, kStandstill };

std::string_view NameOf(DiskFault fault);         // For health reports. Empty for kNone.
std::string_view DescriptionOf(DiskFault fault);  // Completes the sentence "The node is degraded because".

class DiskState {
 public:
  struct Observation {
    bool log_waits = false;          // See wal::Log::waits_for_disk.
    std::uint64_t log_position = 0;  // See wal::Log::position.
    bool full = false;
    bool standstill = false;
  };

  DiskState(std::uint64_t stall_ns, unsigned doublings_max) : stall_ns_(stall_ns), doublings_max_(doublings_max) {}

  void Observe(std::uint64_t now_ns, const Observation& observation);  // Call about every 100 ms.

  replica::DiskStage stage() const { return stage_; }
  DiskFault fault() const { return fault_; }    // The current fault.
  DiskFault reason() const { return reason_; }  // The latest fault, until the node is healthy again.
  bool blocks() const { return fault_ != DiskFault::kNone && fault_ != DiskFault::kFull; }  // File operations may hang.
  // Numbers the faults. It grows whenever a fault begins or changes its kind.
  std::uint64_t fault_number() const { return fault_number_; }
  std::uint64_t log_stalled_ns() const { return log_stall_.stalled_ns(); }
  // Whether the node has been free of faults for long enough to take over from another node. A disk on which every sync
  // is overdue looks fine for one stall timeout after each of them.
  bool IsWorking(std::uint64_t now_ns) const { return !last_fault_ns_ || now_ns >= *last_fault_ns_ + 2 * stall_ns_; }

 private:
  DiskFault FaultOf(const Observation& observation) const;

  const std::uint64_t stall_ns_;
  const unsigned doublings_max_;
  host::StallTracker log_stall_;
  replica::DiskStage stage_ = replica::DiskStage::kHealthy;
  DiskFault fault_ = DiskFault::kNone;
  DiskFault reason_ = DiskFault::kNone;
  std::uint64_t fault_number_ = 0;
  std::optional<std::uint64_t> last_fault_ns_;
  bool repeats_ = false;  // The current fault directly follows another.
  unsigned doublings_ = 0;
};

}  // namespace quorate::spaces
