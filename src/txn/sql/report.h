// Report: what recovery tells everybody, as the text of one key of the store (kReportKey), which is there as long as
// somebody recovers: what is left prepared, since when, and which database does not answer.
//
// Written by quorate-drivers, read by each member for its metrics and its status page. Pure values; garbage gives an
// empty report.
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
  std::uint64_t prepared = 0;        // branches of ours that have not ended
  std::uint64_t oldest_ms = 0;       // when the oldest of their transactions was made; 0: there is none
  std::uint64_t needs_operator = 0;  // of those: what recovery does not end by itself, since something was restored
  std::string problem;               // why the database, or a branch, does not do as it should
  std::uint64_t missing = 0;         // transactions that a person has decided, and of which it held nothing
  friend bool operator==(const DatabaseSummary&, const DatabaseSummary&) = default;
};
struct RecoveryReport {
  std::string reporter;  // who recovers
  std::vector<DatabaseSummary> databases;
  std::uint64_t oldest_ms() const;  // of all; 0: none
  friend bool operator==(const RecoveryReport&, const RecoveryReport&) = default;
};

RecoveryReport MakeReport(std::string reporter, const std::map<std::string, DatabaseReport>& reports);
std::string EncodeReport(const RecoveryReport& report);
RecoveryReport ParseReport(std::string_view text);

}  // namespace quorate::txn
