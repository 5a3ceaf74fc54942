// Watches in great number: `watches` of them spread over connections and keys, while puts to those keys go on as fast
// as the server answers, or at a given rate. Counts what reaches the watches.
//
// Used by `quorate bench watch`. Thread rule: RunFanOut runs its own event loop on the calling thread. What is checked
// of each watch: its events are of its key, and each version of the key follows the one before.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "load/process_usage.h"

namespace quorate::cli {

struct FanOutOptions {
  std::vector<client::Endpoint> endpoints;
  std::uint64_t watches = 100;
  int conns = 0;           // 0 = one for each watch
  std::uint64_t keys = 1;  // watch i is on key i modulo this
  int writers = 1;         // connections that put
  int inflight = 1;        // puts outstanding on each of those
  double rate = 0;         // puts a second; 0 = as fast as they are answered
  double seconds = 5;
  double warmup_seconds = 1;
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 128;
  double patience_seconds = 60;  // for the watches to be there
  std::vector<int> pids;         // of the servers
};

struct FanOutReport : WindowUsage {
  double seconds = 0;
  std::uint64_t events = 0;  // that arrived within the window
  std::uint64_t messages = 0;
  std::uint64_t puts = 0;             // answered within the window
  std::uint64_t delivery_p50_ns = 0;  // from sending the put to having its event
  std::uint64_t delivery_p99_ns = 0;
  std::uint64_t put_p50_ns = 0;
  std::uint64_t put_p99_ns = 0;
  std::uint64_t wrong = 0;  // events of another key, missed, or out of order
  std::map<std::string, std::uint64_t> errors;
  std::uint64_t idle_resident_bytes = 0;  // of the servers, with all watches there and before the first put

  double events_per_second() const { return seconds > 0 ? static_cast<double>(events) / seconds : 0; }
  double server_cpu_us_per_event() const {
    return events > 0 ? server_cpu_seconds * 1e6 / static_cast<double>(events) : 0;
  }
};

// UNAVAILABLE when the watches cannot be made or a connection is lost.
Result<FanOutReport> RunFanOut(const FanOutOptions& options);

}  // namespace quorate::cli
