// RecoveryReport: what recovery says of transactions over databases in the store (txn/sql/report.h).
//
// Made by Node, for metrics and the status page, and by LedgerServer. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coord/machine.h"
#include "monitor/metrics/exposition.h"
#include "txn/sql/report.h"

namespace quorate::server {

// Calls `done` with a database that one of the oldest transactions in `machine` names. The name is empty if there is
// none, or if a recovery is running there. `done` is not called if a read fails.
void FindDatabaseWithoutRecovery(coord::Machine& machine, std::function<void(std::string database)> done);

class RecoveryReport {
 public:
  // Reads the report's key: `done` gets its value, empty if there is none, now or later or, where it fails, never.
  using ReadFunction = std::function<void(std::function<void(std::string_view value)> done)>;
  explicit RecoveryReport(ReadFunction read) : read_(std::move(read)) {}
  // Reads this member's state. If no recovery runs, the report names the databases of an abandoned transaction.
  static ReadFunction MakeLocalReader(coord::Machine& machine);

  // Declares that this process runs quorate-drivers. `drivers_problem` returns why that program is not running.
  void ExpectRecovery(std::function<std::string()> drivers_problem);

  // Adds the lines that `space_problems` returns to DatabaseProblems. They concern spaces other than `default`.
  void IncludeSpaces(std::function<std::vector<std::string>()> space_problems) {
    space_problems_ = std::move(space_problems);
  }

  // Reads it; what cannot be read at once is there next time.
  const txn::RecoveryReport& Refresh();
  // Of the oldest branch that is prepared and has not ended; 0: there is none.
  double OldestPreparedAgeSeconds();
  // Returns why this process cannot provide recovery, or an empty string. Empty unless ExpectRecovery was called.
  std::string RecoveryProblem() const;
  // Returns one line, "NAME: problem", for each database that recovery cannot serve.
  std::vector<std::string> DatabaseProblems() const;
  void AddMetrics(Exposition* out);

 private:
  const ReadFunction read_;
  txn::RecoveryReport last_report_;
  std::function<std::string()> drivers_problem_;
  std::function<std::vector<std::string>()> space_problems_;
  std::uint64_t reported_ms_ = 0;  // when a report was last present, by the monotonic clock
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
