// Parses and prints points in time on the command line. Every time that Quorate prints is accepted. The functions read
// the local time zone, and are not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

// The day that a time without a date, such as "23:50", lies on.
enum class BareTime : std::uint8_t { kToday, kLatestPast };

// Accepts "14:02", "yesterday 23:58", "01:23:16 UTC", "2026-11-25 14:02:11", "2026-11-25T14:02:11.007+01:00", "10m",
// "10m ago", and seconds since 1970. A time without a zone is local, and is refused if a change of the clocks repeats
// or skips it. Returns nanoseconds since 1970.
Result<std::int64_t> ParseRecentTime(std::string_view text, std::int64_t now_ns, BareTime day = BareTime::kToday);
// The same, as of now. It also takes a small number for seconds since 1970, where ParseRecentTime suspects a revision.
Result<std::int64_t> ParseTime(std::string_view text);

std::string FormatLocalTime(std::int64_t wall_ms);  // For example, "2026-11-25T14:02:11.007+01:00".

}  // namespace quorate::cli
