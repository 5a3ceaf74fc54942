// Parses a point in time on the command line.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

// Accepts what FormatTime writes, with an optional fraction and an offset such as +02:00, or seconds since 1970.
// Returns nanoseconds since 1970.
Result<std::int64_t> ParseTime(std::string_view text);

// Also accepts "14:02", "14:02:11" and "2026-11-25 14:02" in the local time zone, and "10m" for that long ago.
Result<std::int64_t> ParseRecentTime(const std::string& text, std::int64_t now_ns);
std::string FormatLocalTime(std::int64_t wall_ms);  // For example, "2026-11-25 14:02:11".

}  // namespace quorate::cli
