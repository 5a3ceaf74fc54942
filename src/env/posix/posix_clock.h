// PosixClock: the machine's clocks. Made by server/ wiring and by cli/; thread rule: any thread.
#pragma once

#include "env/clock.h"

namespace quorate::env {

class PosixClock final : public Clock {
 public:
  std::uint64_t MonotonicNs() const override;
  std::int64_t WallNs() const override;
  std::uint64_t BootNs() const override;
};

std::uint64_t WallMs();       // Returns the milliseconds since the Unix epoch.
std::uint64_t MonotonicMs();  // Returns a time for measuring durations.

}  // namespace quorate::env
