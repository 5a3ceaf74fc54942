#include "cli/common/time_argument.h"

#include <charconv>
#include <ctime>
#include <optional>
#include <string>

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

}  // namespace quorate::cli
