#include "cli/common/time_argument.h"

#include <array>
#include <charconv>
#include <ctime>
#include <optional>
#include <string>

#include "base/quantities.h"

namespace quorate::cli {
namespace {

constexpr std::int64_t kNsPerSecond = 1'000'000'000;

// "+02:00" in seconds; 0 for "Z".
std::optional<std::int64_t> ParseOffset(std::string_view text) {
  if (text == "Z" || text == "z") return 0;
  if (text.size() != 6 || (text[0] != '+' && text[0] != '-') || text[3] != ':') return std::nullopt;
  int hours = 0;
  int minutes = 0;
  const auto digits = [&](std::size_t at, int* out) {
    const auto [end, error] = std::from_chars(text.data() + at, text.data() + at + 2, *out);
    return error == std::errc() && end == text.data() + at + 2;
  };
  if (!digits(1, &hours) || !digits(4, &minutes) || hours > 23 || minutes > 59) return std::nullopt;
  const std::int64_t seconds = hours * 3600 + minutes * 60;
  return text[0] == '-' ? -seconds : seconds;
}

}  // namespace

Result<std::int64_t> ParseTime(std::string_view text) {
  const Status wrong =
      Status::InvalidArgument("\"" + std::string(text) +
                              "\" is not a time like 2026-11-25T01:02:03Z, 2026-11-25T01:02:03.5+02:00, "
                              "or seconds since 1970");
  const std::string copy(text);
  std::int64_t seconds = 0;
  std::string_view rest;
  if (copy.find('T') == std::string::npos) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
    if (error != std::errc()) return wrong;
    rest = text.substr(static_cast<std::size_t>(end - text.data()));
  } else {
    std::tm parts{};
    const char* end = strptime(copy.c_str(), "%Y-%m-%dT%H:%M:%S", &parts);
    if (end == nullptr) return wrong;
    seconds = timegm(&parts);
    rest = text.substr(static_cast<std::size_t>(end - copy.c_str()));
  }
  std::int64_t fraction_ns = 0;
  if (rest.starts_with('.')) {
    rest.remove_prefix(1);
    std::int64_t unit = kNsPerSecond;
    while (!rest.empty() && rest[0] >= '0' && rest[0] <= '9') {
      unit /= 10;
      fraction_ns += (rest[0] - '0') * unit;
      rest.remove_prefix(1);
    }
  }
  if (copy.find('T') != std::string::npos) {
    const std::optional<std::int64_t> offset = ParseOffset(rest);
    if (!offset) return wrong;
    seconds -= *offset;
  } else if (!rest.empty()) {
    return wrong;
  }
  if (seconds < 0 || seconds > 9'000'000'000) return wrong;
  return seconds * kNsPerSecond + fraction_ns;
}

Result<std::int64_t> ParseRecentTime(const std::string& text, std::int64_t now_ns) {
  constexpr std::time_t kSecondsMin = 1'000'000'000, kSecondsMax = 9'000'000'000;  // A small number may be a revision.
  if (Result<std::int64_t> exact = ParseTime(text); exact.ok() && *exact / kNsPerSecond >= kSecondsMin) return exact;
  const std::time_t now = now_ns / kNsPerSecond;
  std::time_t seconds = 0;
  if (const Result<std::uint64_t> ago_ns = ParseDuration(text); ago_ns.ok())
    seconds = (now_ns - static_cast<std::int64_t>(*ago_ns)) / kNsPerSecond;
  for (const char* format : {"%H:%M", "%H:%M:%S", "%Y-%m-%d", "%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%S"}) {
    std::tm parts{};
    localtime_r(&now, &parts);
    parts.tm_hour = parts.tm_min = parts.tm_sec = 0;
    parts.tm_isdst = -1;
    const char* const end = strptime(text.c_str(), format, &parts);
    if (end == nullptr || *end != '\0') continue;
    const int day = parts.tm_mday;
    seconds = std::mktime(&parts);
    if (parts.tm_mday != day) seconds = 0;  // There is no such day in that month.
  }
  if (seconds > 0 && seconds < kSecondsMax) return seconds * kNsPerSecond;
  return Status::InvalidArgument(
      "\"" + text +
      "\" is not a time like 14:02, \"2026-11-25 14:02:11\", 2026-11-25T13:02:11Z, or 10m for ten minutes ago");
}

std::string FormatLocalTime(std::int64_t wall_ms) {
  const std::time_t seconds = wall_ms / 1000;
  std::tm parts{};
  localtime_r(&seconds, &parts);
  std::array<char, 40> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S", &parts)};
}

}  // namespace quorate::cli
