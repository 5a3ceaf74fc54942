// Generates the load for `quorate bench locks`. Each client has its own lease, and repeatedly acquires and releases a
// randomly chosen lock.
//
// All clients run on the calling thread, so the load can check mutual exclusion. A client counts as a holder from the
// response to its acquire until it first sends the release. Leases outlast the run, so two simultaneous holders
// indicate a server bug.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/result.h"
#include "client/endpoint.h"
#include "load/process_usage.h"
#include "load/report.h"

namespace quorate::cli {

struct LockLoadOptions {
  std::vector<client::Endpoint> endpoints;
  std::vector<int> pids;
  std::size_t clients = 1;
  std::size_t conns = 64;
  std::size_t locks = 1;
  double hold_seconds = 0;
  double seconds = 5;
  double warmup_seconds = 1;
  bool v3lock = false;
};

struct LockLoadReport : WindowUsage {
  double seconds = 0;
  std::uint64_t grants = 0;
  std::uint64_t p50_ns = 0;
  std::uint64_t p99_ns = 0;
  // These counters cover the whole run, not only the measured interval.
  std::uint64_t exclusion_violations = 0;
  std::uint64_t stale_tokens = 0;
  ErrorCounts errors;
};

// Fails if a call returns a non-retryable error, or if no call succeeds for a minute.
Result<LockLoadReport> RunLockLoad(const LockLoadOptions& options);

}  // namespace quorate::cli
