// `quorate dtx run`: carries out the steps of a file as one transaction (txn/sql/two_phase_commit.h).
//
// Called by main.cc. Steps of different databases run side by side, each on a thread of its own.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/ledger/space_txn_client.h"
#include "dtx/config_files.h"
#include "sql/drivers/database.h"

namespace quorate::drivers {

struct RunOptions {
  std::string id;  // of the caller's own; empty: a new one
  std::uint64_t limit_ms = 30'000;
  bool dry_run = false;
};
// Exit status: 0 committed, 1 aborted, 2 could not run, 3 nobody knows yet: ask for the id that was printed.
// 4: aborted, but some changes were not rolled back.
int RunSteps(const client::StoreAccess& store, const std::vector<DatabaseConfig>& databases, const dtx::Steps& steps,
             const RunOptions& options);

}  // namespace quorate::drivers
