// Runs `quorate bench kubernetes`: three simulated API servers read, write, watch and list the objects of a Kubernetes
// cluster. The load is open-loop: every write has a planned time, and its latency counts from then. RunKubernetesLoad
// runs an event loop on the calling thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "load/process_usage.h"

namespace quorate::cli {

struct KubernetesOptions {
  std::vector<client::Endpoint> endpoints;
  std::uint64_t nodes = 1'000;
  double seconds = 90;
  double warmup_seconds = 5;
  bool stop_early = false;  // Ends the run once it can no longer meet the objectives.
  bool light_mix = false;   // Omits reads and idle watches, lists in small pages, and has tighter objectives.
  std::vector<int> pids;
};

struct KubernetesReport : WindowUsage {
  std::uint64_t nodes = 0;
  double fill_seconds = 0;
  double seconds = 0;
  std::uint64_t writes = 0;
  std::uint64_t reads = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t events = 0;
  std::uint64_t write_p50_ns = 0;
  std::uint64_t write_p99_ns = 0;
  std::uint64_t read_p99_ns = 0;
  std::uint64_t lag_p50_ns = 0;  // From a put's planned time to its event.
  std::uint64_t lag_p99_ns = 0;
  std::uint64_t windows = 0;  // Excludes those that a run which ended early did not reach.
  std::uint64_t slow_windows = 0;
  std::uint64_t slow_windows_max = 0;
  bool ended_with_backlog = false;
  std::optional<double> relist_seconds;  // From the start of the list of pods until the new watch has caught up.
  Status failure;                        // Why the run ended early. DATA_LOSS means a wrong result.

  bool met_objectives() const {
    return failure.ok() && relist_seconds && slow_windows <= slow_windows_max && !ended_with_backlog;
  }
};

// Fails if the run ends before the measurement starts. Later failures are in the report.
Result<KubernetesReport> RunKubernetesLoad(const KubernetesOptions& options);

}  // namespace quorate::cli
