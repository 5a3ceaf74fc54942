// These functions parse durations, sizes, booleans and lists from flags, environment variables and files. The server
// and all commands share them, so the syntax is the same everywhere. Surrounding whitespace is ignored. An
// INVALID_ARGUMENT message quotes the input and shows valid examples.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate {

// Removes spaces, tabs and line endings at both ends.
std::string_view Trim(std::string_view text);
// Splits at commas, trims each part, and drops empty parts: "a, b," yields "a" and "b".
std::vector<std::string_view> SplitList(std::string_view list);
// Joins the result of SplitList with commas: "a, b," yields "a,b".
std::string NormalizeList(std::string_view list);

// Returns the integer that all of `text` spells, or nullopt if `Integer` cannot hold it. It accepts no whitespace.
template <class Integer>
std::optional<Integer> ParseInteger(std::string_view text, int base = 10) {
  Integer number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}
// Returns the integer that `text` starts with, or zero if there is none. It accepts no whitespace.
template <class Integer>
Integer ParseLeadingInteger(std::string_view text, int base = 10) {
  Integer number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number, base);
  return number;
}

// Parses a Go duration ("72h0m0s", "1.5h", "100ms") or days ("7d") into nanoseconds, up to 292 years. A number without
// a unit is multiplied by `default_unit_ns`. If that is zero, only "0" may omit the unit.
Result<std::uint64_t> ParseDuration(std::string_view text, std::uint64_t default_unit_ns = 0);
// Parses a size such as "1048576", "50MiB", "2GB" or "1.5 GiB" into bytes, up to INT64_MAX.
Result<std::uint64_t> ParseBytes(std::string_view text);
// Formats nanoseconds since the Unix epoch as, for example, "2026-11-25T01:02:03Z".
std::string FormatTime(std::int64_t wall_ns);
std::string FormatRfc3339Nano(std::int64_t wall_ns);  // The same, with any fraction of a second.
std::string FormatGoDuration(std::uint64_t ns);       // For example, "1m30s".
// Accepts the same words as Go's strconv.ParseBool, such as "true", "True", "t" and "1".
Result<bool> ParseBoolValue(std::string_view text);

}  // namespace quorate
