// Generates the load for `quorate bench dtx`: either cross-space transactions that do not conflict, or transfers
// between a few accounts. The conflict-free load runs on the calling thread. Transfers use the client library, with one
// thread per client. After the run, one read of all spaces checks that no transaction was applied partially.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "load/process_usage.h"
#include "load/report.h"
#include "toolkit/connection.h"

namespace quorate::cli {

struct DtxLoadOptions {
  std::vector<client::Endpoint> endpoints;
  std::vector<int> pids;
  std::string spaces;  // Comma-separated names.
  std::size_t clients = 1;
  std::size_t accounts = 0;  // If nonzero, the load consists of transfers.
  std::string commit = "one-round";
  bool read_only = false;
  double seconds = 5;
  double warmup_seconds = 1;
};

struct DtxLoadReport : WindowUsage {
  double seconds = 0;
  std::uint64_t commits = 0;
  std::uint64_t attempts = 0;  // Total attempts of the committed transactions.
  std::uint64_t p50_ns = 0;
  std::uint64_t p99_ns = 0;
  bool consistent = false;  // True if the final read found no partial transaction.
  ErrorCounts errors;
};

Result<DtxLoadReport> RunDtxLoad(const ConnectionArguments& connection, const DtxLoadOptions& options);

}  // namespace quorate::cli
