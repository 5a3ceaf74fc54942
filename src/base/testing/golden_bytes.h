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
#include "base/hex.h"

namespace quorate {

inline std::string HexBytes(const Bytes& bytes) {
  return HexBytes(bytes.view());
}

inline std::string Unhex(std::string_view hex) {
  return ParseHexBytes(hex).value();
}

// Expects that each value encodes to its hex string, and that the string decodes and re-encodes to the same bytes.
template <class Value, class Encode, class Decode>
void ExpectGoldenBytes(const std::vector<std::pair<Value, std::string_view>>& cases, Encode encode, Decode decode) {
  for (const auto& [value, hex] : cases) {
    EXPECT_EQ(HexBytes(encode(value)), hex);
    const std::optional<Value> decoded = decode(Bytes(Unhex(hex)));
    EXPECT_TRUE(decoded.has_value() && HexBytes(encode(*decoded)) == hex) << hex;
  }
}

}  // namespace quorate
