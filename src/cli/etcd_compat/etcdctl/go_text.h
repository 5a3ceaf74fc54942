// Numbers, times and quoted words as Go reads, refuses and writes them: etcdctl's flags, arguments and output are Go's.
//
// Called everywhere in this folder. Pure functions. Invariant: a failure's message is what Go's library says.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli::etcdctl {

// In base 0 a number may begin with 0x, 0o or 0b.
Result<std::int64_t> ParseInt(std::string_view text, int base);
Result<std::uint64_t> ParseUint(std::string_view text, int base);
Result<bool> ParseBool(std::string_view text);
// "1.5s", "2m"; a number needs its unit.
Result<std::chrono::nanoseconds> ParseGoDuration(std::string_view text);

// "2s", "1m30s", "12.997617ms".
std::string FormatGoDuration(std::chrono::nanoseconds time);

// Takes a word in "..." with Go's escapes, or in `...`, off the front of `rest`; nothing when there is none.
std::optional<std::string> TakeQuoted(std::string_view* rest);

}  // namespace quorate::cli::etcdctl
