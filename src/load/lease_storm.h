// Leases that all end within the same second, each with a key, while puts go on at a fixed rate: how late the keys go,
// and what it does to the puts.
//
// Used by `quorate bench leases`. Thread rule: RunLeaseStorm runs its own event loop on the calling thread. A lease's
// time is its TTL after the moment its grant was sent (nothing may go before) or answered (lateness counts from there).
#pragma once

#include <cstdint>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "load/process_usage.h"

namespace quorate::cli {

struct LeaseStormOptions {
  std::vector<client::Endpoint> endpoints;
  std::uint64_t leases = 1'000;
  double after_seconds = 10;     // when they end: by then all must have been granted
  double rate = 500;             // of the puts beside it, a second
  double calm_seconds = 3;       // of puts before, to compare with
  double patience_seconds = 60;  // after that time, for the last key to go
  std::vector<int> pids;
};

struct LeaseStormReport : WindowUsage {  // the window: from the first deadline to the last key
  double seconds = 0;
  double grant_seconds = 0;  // for granting all and putting their keys
  std::uint64_t gone = 0;
  std::uint64_t early = 0;  // gone before their time: an error of the server
  std::uint64_t late_p50_ns = 0;
  std::uint64_t late_max_ns = 0;
  std::uint64_t calm_puts = 0;
  std::uint64_t calm_p99_ns = 0;
  std::uint64_t storm_puts = 0;
  std::uint64_t storm_p99_ns = 0;
  std::uint64_t put_errors = 0;
};

// DEADLINE_EXCEEDED when the leases could not be granted in time or do not go.
Result<LeaseStormReport> RunLeaseStorm(const LeaseStormOptions& options);

}  // namespace quorate::cli
