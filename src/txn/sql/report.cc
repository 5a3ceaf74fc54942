#include "txn/sql/report.h"

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "txn/sql/fields.h"

namespace quorate::txn {
namespace {

constexpr std::size_t kProblemBytesMax = 300;  // A database's error message can be long.

std::string OneLine(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '\n' || c == '\r'; }, ' ');
  if (text.size() > kProblemBytesMax) text.resize(kProblemBytesMax);
  return text;
}

}  // namespace

std::uint64_t RecoveryReport::oldest_ms() const {
  std::uint64_t oldest = 0;
  for (const DatabaseSummary& database : databases) {
    if (database.oldest_ms != 0 && (oldest == 0 || database.oldest_ms < oldest)) oldest = database.oldest_ms;
  }
  return oldest;
}

std::vector<std::string> RecoveryReport::Problems() const {
  std::vector<std::string> problems;
  for (const DatabaseSummary& line : databases) {
    if (!line.problem.empty()) problems.push_back(line.name + ": " + line.problem);
    const auto first = std::ranges::find(unknown, line.name, &UnknownBranch::database);
    if (first == unknown.end() && line.needs_operator == 0) continue;
    problems.push_back(line.name + ": it " + std::string(kNeedsOperatorProblem) +
                       (first == unknown.end() ? ", because the store was restored"
                                               : ", because the store does not know " + first->id));
  }
  return problems;
}

RecoveryReport MakeReport(std::string reporter, const std::map<std::string, DatabaseReport>& reports) {
  RecoveryReport report{OneLine(std::move(reporter)), {}};
  for (const auto& [name, database] : reports) {
    DatabaseSummary line{name,
                         0,
                         0,
                         database.unknown_branches.size() + database.awaiting_operator.size(),
                         OneLine(database.problem.empty() ? database.refusal : database.problem),
                         database.missing.size()};
    for (const auto* branches : {&database.in_doubt, &database.unknown_branches, &database.awaiting_operator}) {
      line.prepared += branches->size();
      for (const PreparedBranch& branch : *branches) {
        const std::uint64_t id_time_ms = branch.name ? IdTimeMs(branch.name->transaction).value_or(0) : 0;
        if (id_time_ms != 0 && (line.oldest_ms == 0 || id_time_ms < line.oldest_ms)) line.oldest_ms = id_time_ms;
      }
    }
    report.databases.push_back(std::move(line));
    for (std::size_t i = 0; i < std::min(database.unknown_branches.size(), kUnknownBranchesMax); ++i) {
      if (const std::optional<BranchName>& branch = database.unknown_branches[i].name)
        report.unknown.push_back({branch->transaction, branch->attempt, name});
    }
  }
  return report;
}

std::string EncodeReport(const RecoveryReport& report) {
  std::string text = "by=" + report.reporter + "\n";
  for (const DatabaseSummary& line : report.databases) {
    text += "database=" + line.name + " prepared=" + std::to_string(line.prepared) +
            " oldest=" + std::to_string(line.oldest_ms) + " for-people=" + std::to_string(line.needs_operator) +
            (line.missing == 0 ? "" : " missing=" + std::to_string(line.missing)) +
            (line.problem.empty() ? "" : " why=" + line.problem) + "\n";
  }
  for (const UnknownBranch& branch : report.unknown)
    text += "unknown=" + branch.id + " attempt=" + std::to_string(branch.attempt) + " in=" + branch.database +
            " ledger=" + branch.lost_ledger + "\n";
  return text;
}

RecoveryReport ParseReport(std::string_view text) {
  RecoveryReport report;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (line.starts_with("by=")) report.reporter = line.substr(3);
    if (line.starts_with("unknown=")) {
      UnknownBranch branch{std::string(ParseField(line, "unknown")),
                           ParseLeadingInteger<std::uint32_t>(ParseField(line, "attempt")),
                           std::string(ParseField(line, "in")), std::string(ParseField(line, "ledger"))};
      if (IdTimeMs(branch.id) && IsDatabaseName(branch.database)) report.unknown.push_back(std::move(branch));
    }
    const std::string_view name = ParseField(line, "database");
    if (!IsDatabaseName(name)) continue;
    report.databases.push_back({std::string(name), ParseLeadingInteger<std::uint64_t>(ParseField(line, "prepared")),
                                ParseLeadingInteger<std::uint64_t>(ParseField(line, "oldest")),
                                ParseLeadingInteger<std::uint64_t>(ParseField(line, "for-people")),
                                std::string(ParseField(line, "why")),
                                ParseLeadingInteger<std::uint64_t>(ParseField(line, "missing"))});
  }
  return report;
}

}  // namespace quorate::txn
