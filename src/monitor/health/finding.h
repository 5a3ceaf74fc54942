// A Finding is the result of a health check: a problem, its severity and its remedies. This file also has the
// formatting helpers for the messages. All types are plain values.
//
// Names and paths in a suggested command must go through ShellQuote(), so that each stays one word whatever it
// contains.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace quorate::server::health {

// The values are the exit codes of `quorate doctor`.
enum class Severity : std::uint8_t {
  kNote = 0,      // Nothing is wrong.
  kWarning = 1,   // Clients are served, and the fix is not urgent.
  kCritical = 2,  // Clients are refused, or may be at any moment.
};
std::string_view SeverityName(Severity severity);

// Findings of equal severity are listed in this order, so causes come before their effects.
enum class Check : std::uint8_t {
  kClusters,
  kDirectory,
  kDiverged,
  kCertificate,
  kDiskFull,
  kMemory,
  kDegraded,
  kQuorum,
  kSplit,
  kAlarm,
  kReplaced,
  kMemberDown,
  kUnreachable,
  kSlowDisk,
  kBehind,
  kDiskSpace,
  kQuota,
  kCompaction,
  kSpaces,
  kTransactions,
  kDescriptors,
  kClocks,
  kVersions,
  kSameMachine,
  kEvenVoters,
  kBackup,
  kAccess,
  kCheckNetworks,
  kRoundTrip,
  kZones,
  kLimits,
  kCpu,
  kJournal,
  kSettings,
  kAgents,
};
// Returns the names that --json and --ignore use, in the order of the enum.
const std::vector<std::string>& CheckNames();
const std::string& CheckName(Check check);

struct Remedy {
  std::string text;
  std::string command = {};  // Empty if there is no command.
};

struct Finding {
  Severity severity = Severity::kNote;
  Check check = Check::kQuorum;
  std::string member;  // Empty if the finding concerns the whole cluster.
  std::string message;
  std::vector<Remedy> fixes;
  std::vector<std::string> details = {};  // Each is shown on a line of its own.
  std::string full_space = {};            // If a quota is nearly or fully used, the name of its space.
};
using Findings = std::vector<Finding>;

void SortWorstFirst(Findings* findings);
// Returns "well", "warning" or "critical", according to the most severe finding.
std::string_view VerdictOf(const Findings& findings);

inline constexpr std::int64_t kSecondsPerDay = 86'400;

std::string FormatBytes(std::int64_t bytes);      // "1.5 GiB"
std::string FormatSeconds(std::int64_t seconds);  // "3 min"
std::string FormatNames(const std::vector<std::string>& names);
// Concatenates strings and integers.
template <class... Parts>
std::string Concat(const Parts&... parts) {
  std::string text;
  const auto add = [&text](const auto& part) {
    if constexpr (requires { std::to_string(part); }) {
      text += std::to_string(part);
    } else {
      text += part;
    }
  };
  (add(parts), ...);
  return text;
}

}  // namespace quorate::server::health
