// Functions that format and parse hexadecimal text. They may be called on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate {

inline constexpr std::string_view kHexDigits = "0123456789abcdef";

// Formats `number` in lower case, without a prefix, and with leading zeros up to `min_digits`.
inline std::string Hex(std::uint64_t number, std::size_t min_digits = 1) {
  std::size_t digits = 1;
  while (digits < 16 && number >> (4 * digits) != 0) ++digits;
  std::string text(digits < min_digits ? min_digits : digits, '0');
  for (std::size_t i = text.size(); number != 0; number >>= 4) text[--i] = kHexDigits[number & 15];
  return text;
}

// Formats each byte as two lower-case digits.
inline std::string HexBytes(std::string_view bytes) {
  std::string text;
  text.reserve(2 * bytes.size());
  for (const unsigned char byte : bytes) text += {kHexDigits[byte >> 4], kHexDigits[byte & 15]};
  return text;
}

// Appends `byte` in the percent-encoding of RFC 3986, for example "%2F".
inline void AppendPercentEncoded(unsigned char byte, std::string* out) {
  const auto upper = [](int digit) { return static_cast<char>(digit < 10 ? '0' + digit : 'A' + digit - 10); };
  *out += {'%', upper(byte >> 4), upper(byte & 15)};
}

// Returns the value of a digit of either case, or -1 if `c` is not a hexadecimal digit.
constexpr int HexDigitValue(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

// Reverses HexBytes, and also accepts upper case. Returns nullopt for an odd length or any other character.
inline std::optional<std::string> ParseHexBytes(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (; !text.empty(); text.remove_prefix(2)) {
    const int high = HexDigitValue(text[0]), low = HexDigitValue(text[1]);
    if (high < 0 || low < 0) return std::nullopt;
    bytes += static_cast<char>(high << 4 | low);
  }
  return bytes;
}

}  // namespace quorate
