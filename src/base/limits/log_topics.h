// Limits the rate of the log lines that clients can cause. Each topic has its own budget per second, so a flood of one
// kind of line hides no other kind. The functions may be called from any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate {

enum class LogTopic : std::uint8_t {
  kSlowRequest,
  kFailedLogin,
  kPermissionDenied,
  kAdminChange,
  kOverLimit,
  kRequest,   // At level debug.
  kDecision,  // At level debug: decisions about leadership and placement.
};

// Counts an event. Returns true if its line is within the log level and the budget. The caller then calls WriteLogLine.
bool ReserveLogLine(LogTopic topic);
void WriteLogLine(LogTopic topic, std::string_view text);
inline void LogDecision(std::string_view text) {
  if (ReserveLogLine(LogTopic::kDecision)) WriteLogLine(LogTopic::kDecision, text);
}
// Logs how many lines were suppressed, and renews the budgets. Call it once a second.
void RenewLogBudgets();
// Returns a metric label and the number of events for each topic above level debug.
std::vector<std::pair<std::string, std::uint64_t>> ReadLogTopicCounts();

}  // namespace quorate
