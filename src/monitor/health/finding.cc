#include "monitor/health/finding.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <tuple>

namespace quorate::server::health {

std::string_view SeverityName(Severity severity) {
  return std::array{"note", "warning", "critical"}[static_cast<std::size_t>(severity)];
}

const std::vector<std::string>& CheckNames() {
  static const std::vector<std::string> names = {
      "clusters",   "directory", "diverged",  "certificate", "disk-full",   "memory",       "degraded",
      "quorum",     "split",     "alarm",     "replaced",    "member-down", "unreachable",  "slow-disk",
      "behind",     "room",      "quota",     "compaction",  "spaces",      "transactions", "descriptors",
      "clocks",     "versions",  "one-place", "even-voters", "backup",      "access",       "check-networks",
      "round-trip", "zones",     "limits",    "cpu",         "journal",     "settings",     "agents"};
  return names;
}

const std::string& CheckName(Check check) {
  return CheckNames()[static_cast<std::size_t>(check)];
}

void SortWorstFirst(Findings* findings) {
  std::stable_sort(findings->begin(), findings->end(), [](const Finding& a, const Finding& b) {
    return std::tie(b.severity, a.check, a.member) < std::tie(a.severity, b.check, b.member);
  });
}

std::string_view VerdictOf(const Findings& findings) {
  Severity worst = Severity::kNote;
  for (const Finding& finding : findings) worst = std::max(worst, finding.severity);
  return worst == Severity::kNote ? "well" : SeverityName(worst);
}

std::string FormatBytes(std::int64_t bytes) {
  constexpr std::array kUnits{"B", "KiB", "MiB", "GiB", "TiB"};
  auto amount = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; amount >= 1024 && unit + 1 < kUnits.size(); ++unit) amount /= 1024;
  char text[48];
  std::snprintf(text, sizeof text, "%.*f %s", unit > 0 && amount < 10 ? 1 : 0, amount, kUnits[unit]);
  return text;
}

std::string FormatSeconds(std::int64_t seconds) {
  if (seconds < 120) return Concat(seconds, " s");
  if (seconds < 7200) return Concat(seconds / 60, " min");
  return seconds < 2 * kSecondsPerDay ? Concat(seconds / 3600, " h") : Concat(seconds / kSecondsPerDay, " days");
}

std::string FormatNames(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " and " : ", ";
    text += names[i];
  }
  return text;
}

}  // namespace quorate::server::health
