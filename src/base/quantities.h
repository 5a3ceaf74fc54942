// Amounts, switches and lists as people type them and programs print them: in flags, environment variables and files.
//
// The only readers of these, for every command and the server. Blanks around a value do not count. INVALID_ARGUMENT
// quotes what was given and shows how it is written. Thread rule: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate {

inline constexpr std::uint64_t kNsPerSecond = 1'000'000'000;

// Without blanks, tabs and line ends around it.
std::string_view Trim(std::string_view text);
// The parts between commas, each trimmed, without the empty ones: "a, b," is "a" and "b".
std::vector<std::string_view> SplitList(std::string_view list);
// The same as one text again: "a,b".
std::string NormalizeList(std::string_view list);

// Go's durations, "72h0m0s", "1.5h", "100ms", and days, "7d", in nanoseconds: at most 292 years. A number alone counts
// units of `bare_unit_ns`; without that only 0 may stand alone.
Result<std::uint64_t> ParseDuration(std::string_view text, std::uint64_t default_unit_ns = 0);
// "1048576", "50MiB", "2GB", "1.5 GiB", in bytes, as far as a signed number counts.
Result<std::uint64_t> ParseBytes(std::string_view text);
// Nanoseconds since 1970 as "2026-11-25T01:02:03Z".
std::string FormatTime(std::int64_t wall_ns);
// Go's booleans: "true", "True", "t", "1" and their like.
Result<bool> ParseBoolValue(std::string_view text);

}  // namespace quorate
