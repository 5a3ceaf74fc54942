#include "spaces/health/disk_state.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kRelapseWindowNs = 5 * kMinute;  // A fault this soon after the previous one is a relapse.

}  // namespace

std::string_view NameOf(DiskFault fault) {
  switch (fault) {
    case DiskFault::kNone:
      return "";
    case DiskFault::kLogOverdue:
      return "log-overdue";
    case DiskFault::kFull:
      return "disk-full";
    case DiskFault::kStandstill:
      return "apply-stalled";
  }
  return "";
}

std::string_view DescriptionOf(DiskFault fault) {
  switch (fault) {
    case DiskFault::kNone:
      return "";
    case DiskFault::kLogOverdue:
      return "a write or sync of its log is overdue";
    case DiskFault::kFull:
      return "its disk is full";
    case DiskFault::kStandstill:
      return "file I/O keeps it from applying entries";
  }
  return "";
}

// A full disk stalls the log and the flushes too, so it is checked first.
DiskFault DiskState::FaultOf(const Observation& observation) const {
  if (observation.full) return DiskFault::kFull;
  if (log_stall_.stalled_ns() >= stall_ns_) return DiskFault::kLogOverdue;
  return observation.standstill ? DiskFault::kStandstill : DiskFault::kNone;
}

void DiskState::Observe(std::uint64_t now_ns, const Observation& observation) {
  using replica::DiskStage;
  log_stall_.Sample(now_ns, observation.log_waits, observation.log_position);
  const DiskFault previous = std::exchange(fault_, FaultOf(observation));
  if (fault_ == DiskFault::kNone) {
    const bool recovering = stage_ != DiskStage::kHealthy && now_ns < *last_fault_ns_ + (2 * stall_ns_ << doublings_);
    stage_ = recovering ? DiskStage::kRecovering : DiskStage::kHealthy;
    if (!recovering) reason_ = DiskFault::kNone;
    return;
  }
  if (stage_ == DiskStage::kHealthy) {
    const bool relapse = last_fault_ns_ && now_ns < *last_fault_ns_ + kRelapseWindowNs;
    doublings_ = relapse ? std::min(doublings_ + 1, doublings_max_) : 0;
  }
  if (fault_ != previous) {
    ++fault_number_;
    // A write becomes overdue one stall timeout after its predecessor has returned.
    repeats_ = last_fault_ns_ && now_ns < *last_fault_ns_ + stall_ns_ + stall_ns_ / 2;
  }
  const bool severe =
      observation.full || observation.standstill || repeats_ || log_stall_.stalled_ns() >= 2 * stall_ns_;
  stage_ = severe ? DiskStage::kSevere : DiskStage::kFaulty;
  reason_ = fault_;
  last_fault_ns_ = now_ns;
}

}  // namespace quorate::spaces
