// Finding: one thing that is wrong, how bad it is, and what mends it; and the words that findings are made of.
//
// Made by the checks of this folder and of cli/doctor. Plain values, no thread rule. Invariant: what a member or a user
// has named is one word of a command, whatever it holds.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::server::health {

// The numbers are the exit status of `quorate doctor`.
enum class Severity : std::uint8_t {
  kNote = 0,      // nothing is wrong
  kWarning = 1,   // clients are served; it can wait for the morning
  kCritical = 2,  // clients are refused, or will be at any moment
};
std::string_view SeverityName(Severity severity);

// Causes stand before what follows from them: findings of one severity are told in this order.
enum class Check : std::uint8_t {
  kClusters,
  kDirectory,
  kDiverged,
  kCertificate,
  kDiskFull,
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
};
// As --json and --ignore say them, in the same order.
const std::vector<std::string>& CheckNames();
const std::string& CheckName(Check check);

struct Remedy {
  std::string text;
  std::string command = {};  // empty: there is none for it
};

struct Finding {
  Severity severity = Severity::kNote;
  Check check = Check::kQuorum;
  std::string member;  // empty: it is about the cluster
  std::string message;
  std::vector<Remedy> fixes;
  std::vector<std::string> details = {};  // Each is shown on a line of its own.
};
using Findings = std::vector<Finding>;

void SortWorstFirst(Findings* findings);
// "well", "warning" or "critical".
std::string_view VerdictOf(const Findings& findings);

inline constexpr std::int64_t kSecondsPerDay = 86'400;

std::string FormatBytes(std::int64_t bytes);                     // "1.5 GiB"
std::string FormatSeconds(std::int64_t seconds);                 // "3 min"
std::string FormatNames(const std::vector<std::string>& names);  // "n1, n2 and n3"
// For a shell; `otherwise` stands for a text that is not known.
std::string ShellQuote(const std::string& text, std::string_view placeholder = "DIR");

// The parts, texts and whole numbers, one behind the other.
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
