#include "txn/sql/report.h"

#include <algorithm>
#include <utility>

#include "txn/sql/fields.h"

namespace quorate::txn {
namespace {

constexpr std::size_t kProblemBytesMax = 300;  // what a database says may be long

std::string OneLine(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '\n' || c == '\r'; }, ' ');
  if (text.size() > kProblemBytesMax) text.resize(kProblemBytesMax);
  return text;
}

}  // namespace

std::uint64_t Report::oldest_ms() const {
  std::uint64_t oldest = 0;
  for (const DatabaseLine& database : databases) {
    if (database.oldest_ms != 0 && (oldest == 0 || database.oldest_ms < oldest)) oldest = database.oldest_ms;
  }
  return oldest;
}

Report MakeReport(std::string by, const std::map<std::string, DatabaseReport>& reports) {
  Report report{OneLine(std::move(by)), {}};
  for (const auto& [name, of] : reports) {
    DatabaseLine line{name,
                      0,
                      0,
                      of.strays.size() + of.awaiting_operator.size(),
                      OneLine(of.problem.empty() ? of.refusal : of.problem),
                      of.missing.size()};
    for (const auto* branches : {&of.in_doubt, &of.strays, &of.awaiting_operator}) {
      line.prepared += branches->size();
      for (const Prepared& branch : *branches) {
        const std::uint64_t made = branch.name ? MadeAtMs(branch.name->transaction).value_or(0) : 0;
        if (made != 0 && (line.oldest_ms == 0 || made < line.oldest_ms)) line.oldest_ms = made;
      }
    }
    report.databases.push_back(std::move(line));
  }
  return report;
}

std::string EncodeReport(const Report& report) {
  std::string text = "by=" + report.by + "\n";
  for (const DatabaseLine& line : report.databases) {
    text += "database=" + line.name + " prepared=" + std::to_string(line.prepared) +
            " oldest=" + std::to_string(line.oldest_ms) + " for-people=" + std::to_string(line.for_people) +
            (line.missing == 0 ? "" : " missing=" + std::to_string(line.missing)) +
            (line.problem.empty() ? "" : " why=" + line.problem) + "\n";
  }
  return text;
}

Report ParseReport(std::string_view text) {
  Report report;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (line.starts_with("by=")) report.by = line.substr(3);
    const std::string_view name = Field(line, "database");
    if (!IsDatabaseName(name)) continue;
    report.databases.push_back({std::string(name), Number(Field(line, "prepared")), Number(Field(line, "oldest")),
                                Number(Field(line, "for-people")), std::string(Field(line, "why")),
                                Number(Field(line, "missing"))});
  }
  return report;
}

}  // namespace quorate::txn
