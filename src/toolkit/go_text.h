// Parses and formats numbers, durations and quoted strings as Go's standard library does, including its error messages,
// because the flags, files and output of etcdctl and Consul follow Go's conventions. Any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

// With base 0, a prefix of 0x, 0o, 0b or 0 selects the base.
Result<std::int64_t> ParseInt(std::string_view text, int base);
Result<std::uint64_t> ParseUint(std::string_view text, int base);
Result<bool> ParseBool(std::string_view text);
// Accepts for example "1.5s" or "2m". The unit is required.
Result<std::chrono::nanoseconds> ParseGoDuration(std::string_view text);

// Consumes the escape sequence that follows a backslash and appends its value. Returns false if Go would reject it.
bool TakeGoEscape(std::string_view* rest, std::string* out);
// Consumes a "..." string with Go's escapes, or a raw `...` string, from the front of `rest`, and returns its content.
// Returns nullopt if `rest` does not start with a valid quoted string.
std::optional<std::string> TakeQuoted(std::string_view* rest);

}  // namespace quorate::cli
