// The load of `quorate bench locks`: clients that take a lock, release it and take the next, each in a lease of its
// own.
//
// Thread rule: one thread, which runs all clients and so sees who holds what. Invariant: a client counts as a holder
// from the answer to its acquire until it first sends the release. Its lease outlasts the run, so two at once are the
// server's fault.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/result.h"
#include "cli/bench/process_usage.h"
#include "cli/bench/report.h"
#include "client/endpoint.h"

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
  // Of the whole run, not only the measured time.
  std::uint64_t exclusion_violations = 0;
  std::uint64_t stale_tokens = 0;
  ErrorCounts errors;
};

// Fails when a call is refused for good, or no client gets anywhere for a long time.
Result<LockLoadReport> RunLockLoad(const LockLoadOptions& options);

}  // namespace quorate::cli
