#include "base/quantities.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <ctime>
#include <optional>
#include <span>
#include <utility>

#include "base/time_units.h"

namespace quorate {
namespace {

constexpr std::string_view kWhitespace = " \t\r\n";
constexpr std::string_view kDigits = "0123456789";
constexpr std::uint64_t kDurationMax = INT64_MAX;  // 292 years, as in Go.
constexpr std::uint64_t kBytesMax = INT64_MAX;

using Unit = std::pair<std::string_view, std::uint64_t>;
constexpr std::array<Unit, 9> kDurationUnits{{{"ns", 1},
                                              {"us", 1'000},
                                              {"µs", 1'000},  // U+00B5 here, U+03BC below. Go accepts both.
                                              {"μs", 1'000},
                                              {"ms", kMillisecond},
                                              {"s", kSecond},
                                              {"m", 60 * kSecond},
                                              {"h", 3'600 * kSecond},
                                              {"d", 86'400 * kSecond}}};
// "M" and "G" are omitted, because programs disagree on whether they are decimal or binary.
constexpr std::array<Unit, 15> kSizeUnits{{{"", 1},
                                           {"B", 1},
                                           {"kB", 1'000},
                                           {"KB", 1'000},
                                           {"MB", 1'000'000},
                                           {"GB", 1'000'000'000},
                                           {"TB", 1'000'000'000'000},
                                           {"KiB", 1 << 10},
                                           {"MiB", 1 << 20},
                                           {"GiB", 1 << 30},
                                           {"TiB", std::uint64_t{1} << 40},
                                           {"Ki", 1 << 10},
                                           {"Mi", 1 << 20},
                                           {"Gi", 1 << 30},
                                           {"Ti", std::uint64_t{1} << 40}}};

std::string_view ConsumeDigits(std::string_view* text) {
  const std::string_view digits = text->substr(0, std::min(text->find_first_not_of(kDigits), text->size()));
  text->remove_prefix(digits.size());
  return digits;
}

// A decimal such as "12", "1.5", "1." or ".5", kept as digits until it is multiplied by its unit.
struct Decimal {
  std::string_view whole, fraction;

  // Multiplies by `unit` and rounds to the nearest integer. Returns nullopt if the result exceeds `max`.
  std::optional<std::uint64_t> Times(std::uint64_t unit, std::uint64_t max) const {
    std::uint64_t number = 0;
    for (const char c : whole) {
      const auto digit = static_cast<std::uint64_t>(c - '0');
      if (digit > max / unit || number > (max / unit - digit) / 10) return std::nullopt;
      number = number * 10 + digit;
    }
    double part = 0;
    for (std::size_t i = fraction.size(); i > 0; --i) part = (part + (fraction[i - 1] - '0')) / 10;
    number = number * unit + static_cast<std::uint64_t>(std::llround(part * static_cast<double>(unit)));
    return number > max ? std::nullopt : std::optional(number);
  }
};

std::optional<Decimal> ConsumeDecimal(std::string_view* text) {
  Decimal number{ConsumeDigits(text), {}};
  if (text->starts_with('.')) {
    text->remove_prefix(1);
    number.fraction = ConsumeDigits(text);
  }
  if (number.whole.empty() && number.fraction.empty()) return std::nullopt;
  return number;
}

// Returns 0 if no unit has that name.
std::uint64_t FindUnit(std::span<const Unit> units, std::string_view name) {
  const auto found = std::find_if(units.begin(), units.end(), [&](const Unit& unit) { return unit.first == name; });
  return found == units.end() ? 0 : found->second;
}

Status InvalidValue(std::string_view text, std::string_view expected) {
  return Status::InvalidArgument(std::string("\"").append(text).append("\" is not ").append(expected));
}

// Returns the fractional part of `amount / unit`, such as ".25", or an empty string. `unit` must be a power of ten.
std::string Fraction(std::uint64_t amount, std::uint64_t unit) {
  if (amount % unit == 0) return {};
  std::string digits = std::to_string(unit + amount % unit);
  digits[0] = '.';
  return digits.erase(digits.find_last_not_of('0') + 1);
}

}  // namespace

std::string_view Trim(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kWhitespace), text.size()));
  return text.substr(0, text.find_last_not_of(kWhitespace) + 1);
}

std::vector<std::string_view> SplitList(std::string_view list) {
  std::vector<std::string_view> parts;
  while (!list.empty()) {
    const std::string_view part = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), part.size() + 1));
    if (!Trim(part).empty()) parts.push_back(Trim(part));
  }
  return parts;
}

std::string NormalizeList(std::string_view list) {
  std::string normalized;
  for (const std::string_view part : SplitList(list)) normalized.append(normalized.empty() ? "" : ",").append(part);
  return normalized;
}

Result<std::uint64_t> ParseDuration(std::string_view text, std::uint64_t default_unit_ns) {
  const Status invalid = InvalidValue(text, "a time like 90s, 1h30m, 250ms or 7d");
  std::string_view rest = Trim(text);
  if (rest == "0") return std::uint64_t{0};
  if (rest.starts_with('+')) rest.remove_prefix(1);
  if (rest.empty()) return invalid;
  const bool unitless = rest.find_first_not_of("0123456789.") == std::string_view::npos;
  std::uint64_t total = 0;
  while (!rest.empty()) {
    const std::optional<Decimal> number = ConsumeDecimal(&rest);
    const std::string_view name = rest.substr(0, std::min(rest.find_first_of("0123456789."), rest.size()));
    rest.remove_prefix(name.size());
    const std::uint64_t unit = unitless ? default_unit_ns : FindUnit(kDurationUnits, name);
    const std::optional<std::uint64_t> part =
        number && unit != 0 ? number->Times(unit, kDurationMax - total) : std::nullopt;
    if (!part) return invalid;
    total += *part;
  }
  return total;
}

Result<std::uint64_t> ParseBytes(std::string_view text) {
  std::string_view rest = Trim(text);
  const std::optional<Decimal> number = ConsumeDecimal(&rest);
  const std::uint64_t unit = FindUnit(kSizeUnits, Trim(rest));
  const std::optional<std::uint64_t> bytes = number && unit != 0 ? number->Times(unit, kBytesMax) : std::nullopt;
  if (!bytes) return InvalidValue(text, "a number of bytes like 1048576, 50MiB or 2GB");
  return *bytes;
}

std::string FormatTime(std::int64_t wall_ns) {
  const std::time_t seconds = wall_ns / static_cast<std::int64_t>(kSecond);
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  char text[32];
  std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts);
  return text;
}

std::string FormatRfc3339Nano(std::int64_t wall_ns) {
  std::string text = FormatTime(wall_ns);
  return text.insert(text.size() - 1, Fraction(static_cast<std::uint64_t>(wall_ns), kSecond));
}

std::string FormatGoDuration(std::uint64_t ns) {
  const auto format_in = [ns](std::uint64_t unit, const char* name) {
    return std::to_string(ns / unit) + Fraction(ns, unit) + name;
  };
  if (ns != 0 && ns < kSecond)
    return ns < kMicrosecond   ? format_in(1, "ns")
           : ns < kMillisecond ? format_in(kMicrosecond, "µs")
                               : format_in(kMillisecond, "ms");
  const std::uint64_t seconds = ns / kSecond;
  std::string text = seconds >= 3600 ? std::to_string(seconds / 3600) + "h" : "";
  if (seconds >= 60) text += std::to_string(seconds / 60 % 60) + "m";
  return text + std::to_string(seconds % 60) + Fraction(ns, kSecond) + "s";
}

Result<bool> ParseBoolValue(std::string_view text) {
  const std::string_view word = Trim(text);
  for (const std::string_view yes : {"true", "True", "TRUE", "t", "T", "1"}) {
    if (word == yes) return true;
  }
  for (const std::string_view no : {"false", "False", "FALSE", "f", "F", "0"}) {
    if (word == no) return false;
  }
  return InvalidValue(text, "true or false");
}

}  // namespace quorate
