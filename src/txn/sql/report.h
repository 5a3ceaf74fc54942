// RecoveryReport summarizes the state of recovery for operators: how many branches are still prepared, since when, and
// which databases do not respond.
//
// quorate-drivers stores it as text under kReportKey, which exists while a recovery process runs. Each member reads it
// for its metrics and its status page. ParseReport ignores lines that it does not understand. The functions may be
// called from any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "txn/sql/recovery.h"

namespace quorate::txn {

inline constexpr std::string_view kReportKey = "quorate/dtx/recovering";

struct DatabaseSummary {
  std::string name;
  std::uint64_t prepared = 0;        // This ledger's branches that have not ended.
  std::uint64_t oldest_ms = 0;       // The creation time of their oldest transaction, or 0.
  std::uint64_t needs_operator = 0;  // Prepared branches that recovery will not end, as after a restore.
  std::string problem;               // The error from listing the database or from ending a branch.
  std::uint64_t missing = 0;         // Transactions that an operator has decided, but that had no branch here.
  friend bool operator==(const DatabaseSummary&, const DatabaseSummary&) = default;
};
struct RecoveryReport {
  std::string reporter;  // Names the recovery process.
  std::vector<DatabaseSummary> databases;
  std::uint64_t oldest_ms() const;  // The minimum over all databases, or 0 if no branch is prepared.
  friend bool operator==(const RecoveryReport&, const RecoveryReport&) = default;
};

RecoveryReport MakeReport(std::string reporter, const std::map<std::string, DatabaseReport>& reports);
std::string EncodeReport(const RecoveryReport& report);
RecoveryReport ParseReport(std::string_view text);

}  // namespace quorate::txn
