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
// Exists in a space for which an operator runs a recovery. The members then leave that space alone.
inline constexpr std::string_view kOwnRecoveryKey = "quorate/dtx/own-recovery";

struct DatabaseSummary {
  std::string name;
  std::uint64_t prepared = 0;        // This ledger's branches that have not ended.
  std::uint64_t oldest_ms = 0;       // The creation time of their oldest transaction, or 0.
  std::uint64_t needs_operator = 0;  // Prepared branches that recovery will not end, as after a restore.
  std::string problem;               // The error from listing the database or from ending a branch.
  std::uint64_t missing = 0;         // Transactions that an operator has decided, but that had no branch here.
  friend bool operator==(const DatabaseSummary&, const DatabaseSummary&) = default;
};
// A prepared branch of a transaction that the ledger lacks, for example because it began just before a promotion.
struct UnknownBranch {
  std::string id;
  std::uint32_t attempt = 1;
  std::string database;
  std::string lost_ledger = {};  // Set if no space has the ledger. The branch must then be ended in the database.
  friend bool operator==(const UnknownBranch&, const UnknownBranch&) = default;
};
inline constexpr std::string_view kNeedsOperatorProblem = "holds a prepared transaction that an operator must decide";
inline constexpr std::size_t kUnknownBranchesMax = 100;

struct RecoveryReport {
  std::string reporter;  // Names the recovery process.
  std::vector<DatabaseSummary> databases;
  std::vector<UnknownBranch> unknown = {};    // At most 100 for each database.
  std::vector<std::string> Problems() const;  // Returns lines of the form "DATABASE: problem".
  std::uint64_t oldest_ms() const;            // The minimum over all databases, or 0 if no branch is prepared.
  friend bool operator==(const RecoveryReport&, const RecoveryReport&) = default;
};

RecoveryReport MakeReport(std::string reporter, const std::map<std::string, DatabaseReport>& reports);
std::string EncodeReport(const RecoveryReport& report);
RecoveryReport ParseReport(std::string_view text);

}  // namespace quorate::txn
