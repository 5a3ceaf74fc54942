// Formats bytes as lower-case hexadecimal, as DIGEST-MD5 and Java's distinguished names require. It may be called on
// any thread.
#pragma once

#include <string>
#include <string_view>

namespace quorate::server::zookeeper {

inline std::string HexDigits(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += {kDigits[byte / 16], kDigits[byte % 16]};
  }
  return text;
}

}  // namespace quorate::server::zookeeper
