// The loads of `quorate bench dtx`: transactions across spaces that meet nobody, or transfers between a few accounts.
//
// Thread rule: the first runs on the calling thread, as `bench put` does; transfers are the client library's own, with
// a thread for each client. Invariant: at the end one read of all spaces says whether a transaction has left a half.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/bench/process_usage.h"
#include "cli/bench/report.h"
#include "cli/common/connection.h"

namespace quorate::cli {

struct DtxLoadOptions {
  std::vector<client::Endpoint> endpoints;
  std::vector<int> pids;
  std::string spaces;  // between commas
  std::size_t clients = 1;
  std::size_t accounts = 0;  // not 0: transfers
  std::string commit = "one-round";
  bool read_only = false;
  double seconds = 5;
  double warmup_seconds = 1;
};

struct DtxLoadReport : WindowUsage {
  double seconds = 0;
  std::uint64_t commits = 0;
  std::uint64_t attempts = 0;  // that they took
  std::uint64_t p50_ns = 0;
  std::uint64_t p99_ns = 0;
  bool consistent = false;
  ErrorCounts errors;
};

Result<DtxLoadReport> RunDtxLoad(const ConnectionArguments& connection, const DtxLoadOptions& options);

}  // namespace quorate::cli
