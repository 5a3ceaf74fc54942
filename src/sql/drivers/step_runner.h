// Implements `quorate dtx run` for files with SQL statements. It runs all steps as one transaction, with two-phase
// commit (txn/sql/two_phase_commit.h). The databases work in parallel on separate threads, and the calling thread
// blocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sql/drivers/database.h"
#include "sql/steps/config_files.h"
#include "sql/steps/space_txn_client.h"

namespace quorate::drivers {

struct RunOptions {
  std::string id;  // Chosen by the user. If empty, a new id is generated.
  std::uint64_t limit_ms = 30'000;
  bool dry_run = false;
  bool recovers_itself = false;  // Run even if no recovery was ever set up for a database.
};
// Returns the exit status:
// - 0: committed.
// - 1: aborted.
// - 2: the transaction could not run.
// - 3: the outcome is unknown. Look up the printed id later.
// - 4: aborted, but some changes were not rolled back.
int RunSteps(const client::StoreAccess& store, const std::vector<DatabaseConfig>& databases, const dtx::Steps& steps,
             const RunOptions& options);

}  // namespace quorate::drivers
