// Parses a point in time on the command line.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

// Accepts what FormatTime writes, with an optional fraction and an offset such as +02:00, or seconds since 1970.
// Returns nanoseconds since 1970.
Result<std::int64_t> ParseTime(std::string_view text);

}  // namespace quorate::cli
