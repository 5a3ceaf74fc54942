// A clock and a transport for unit tests. Executors for tests are in disk_testing.h. Not thread-safe.
#pragma once

#include <cstdint>

#include "env/clock.h"
#include "env/transport.h"

namespace quorate::env {

// ManualClock shows the times that the test has set.
class ManualClock final : public Clock {
 public:
  ManualClock() = default;
  ManualClock(std::uint64_t monotonic_start_ns, std::int64_t wall_start_ns)
      : now_ns(monotonic_start_ns), wall_ns(wall_start_ns) {}

  std::uint64_t MonotonicNs() const override { return now_ns; }
  std::int64_t WallNs() const override { return wall_ns; }

  std::uint64_t now_ns = 0;
  std::int64_t wall_ns = 0;
};

// NullTransport has no links, and drops all frames.
class NullTransport final : public Transport {
 public:
  void Start(TransportListener*) override {}
  void Send(ReplicaId, Bytes) override {}
};

}  // namespace quorate::env
