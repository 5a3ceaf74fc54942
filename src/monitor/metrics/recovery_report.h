// RecoveryReport caches the status that the recovery of SQL transactions publishes in the store (txn/sql/report.h), and
// turns it into metrics and problem descriptions. Not thread-safe. In a node, it runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "coord/machine.h"
#include "monitor/metrics/exposition.h"
#include "txn/sql/report.h"

namespace quorate::server {

// Passes to `done` the first problem of the recovery in `space`, as "DATABASE: problem", or an empty string. It is also
// a problem if the space has transactions and no recovery runs. `done` is not called if a read fails.
void FindRecoveryProblem(coord::Machine& machine, const std::string& space,
                         std::function<void(std::string problem)> done);

class RecoveryReport {
 public:
  // Reads the key that holds the report, and passes its value to `done`, possibly before returning. The value is empty
  // if the key does not exist. `done` is not called if the read fails.
  using ReadFunction = std::function<void(std::function<void(std::string_view value)> done)>;
  explicit RecoveryReport(ReadFunction read) : read_(std::move(read)) {}
  // Reads this member's state. If no recovery runs, the report names the databases of the ledger's transactions.
  static ReadFunction MakeLocalReader(coord::Machine& machine);

  // Declares that this process runs quorate-drivers. `drivers_problem` returns why that program is not running.
  void ExpectRecovery(std::function<std::string()> drivers_problem);

  // Adds the lines that `space_problems` returns to DatabaseProblems. They concern spaces other than `default`.
  void IncludeSpaces(std::function<std::vector<std::string>()> space_problems) {
    space_problems_ = std::move(space_problems);
  }

  // Starts a read of the report, and returns the latest known report. The result of a read that does not finish at once
  // is returned by a later call.
  const txn::RecoveryReport& Refresh();
  // Returns the age of the oldest branch that is still prepared, or 0 if there is none.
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
  std::uint64_t reported_ms_ = 0;  // The monotonic time at which a report was last present.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
