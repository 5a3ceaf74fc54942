// Test helpers for encodings that must never change. The expected bytes are hex strings that a released build produced;
// do not regenerate them with the current encoder.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace quorate {

inline std::string Hex(std::string_view bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string hex;
  for (const char c : bytes) {
    hex += kDigits[static_cast<unsigned char>(c) >> 4];
    hex += kDigits[static_cast<unsigned char>(c) & 15];
  }
  return hex;
}
inline std::string Hex(const Bytes& bytes) {
  return Hex(bytes.view());
}

inline std::string Unhex(std::string_view hex) {
  static constexpr std::string_view kDigits = "0123456789abcdef";
  std::string bytes;
  for (std::size_t i = 0; i + 1 < hex.size(); i += 2) {
    bytes += static_cast<char>(kDigits.find(hex[i]) << 4 | kDigits.find(hex[i + 1]));
  }
  return bytes;
}

// Expects that each value encodes to its hex string, and that the string decodes and re-encodes to the same bytes.
template <class Value, class Encode, class Decode>
void ExpectGoldenBytes(const std::vector<std::pair<Value, std::string_view>>& cases, Encode encode, Decode decode) {
  for (const auto& [value, hex] : cases) {
    EXPECT_EQ(Hex(encode(value)), hex);
    const std::optional<Value> decoded = decode(Bytes(Unhex(hex)));
    EXPECT_TRUE(decoded.has_value() && Hex(encode(*decoded)) == hex) << hex;
  }
}

}  // namespace quorate
