#include "base/limits/log_topics.h"

#include <array>
#include <atomic>

#include "base/log_setup.h"

namespace quorate {
namespace {

struct TopicState {
  const char* title;
  const char* label;
  LogLevel level;
  std::uint64_t lines_per_second;
  std::atomic<std::uint64_t> total = 0;
  std::atomic<std::uint64_t> this_second = 0;
};

std::array<TopicState, 7> topic_states{{
    {"slow request", "slow", LogLevel::kWarn, 10},
    {"failed login", "failed-login", LogLevel::kWarn, 10},
    {"permission denied", "denied", LogLevel::kWarn, 10},
    {"administrative change", "admin-change", LogLevel::kInfo, 200},
    {"request over limit", "over-limit", LogLevel::kWarn, 2},
    {"request", nullptr, LogLevel::kDebug, 1'000},
    {"decision", nullptr, LogLevel::kDebug, 200},
}};

}  // namespace

bool ReserveLogLine(LogTopic topic) {
  TopicState& state = topic_states.at(static_cast<std::size_t>(topic));
  if (state.label != nullptr) ++state.total;
  return state.level >= CurrentLogLevel() && ++state.this_second <= state.lines_per_second;
}

void WriteLogLine(LogTopic topic, std::string_view text) {
  const TopicState& state = topic_states.at(static_cast<std::size_t>(topic));
  LogLine(state.level, std::string(state.title).append(": ").append(text));
}

void RenewLogBudgets() {
  for (TopicState& state : topic_states) {
    const std::uint64_t lines = state.this_second.exchange(0);
    if (lines <= state.lines_per_second) continue;
    LogLine(state.level, "suppressed " + std::to_string(lines - state.lines_per_second) + " lines of the kind \"" +
                             state.title + "\"");
  }
}

std::vector<std::pair<std::string, std::uint64_t>> ReadLogTopicCounts() {
  std::vector<std::pair<std::string, std::uint64_t>> counts;
  for (const TopicState& state : topic_states) {
    if (state.label != nullptr) counts.emplace_back(state.label, state.total);
  }
  return counts;
}

}  // namespace quorate
