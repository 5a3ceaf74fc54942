// Parses IP addresses for code that may not depend on net/. It may be called on any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate {

inline constexpr std::string_view kIpv4MappedPrefix{"\0\0\0\0\0\0\0\0\0\0\xff\xff", 12};

// Returns the 4 or 16 bytes of an address, or nullopt if `text` is not one. All spellings of an address give the same
// bytes, so ::ffff:a.b.c.d gives 4.
std::optional<std::string> ParseIpBytes(std::string_view text);

}  // namespace quorate
