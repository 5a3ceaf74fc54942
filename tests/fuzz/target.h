// A fuzz target: one decoder or a family of them. main.cc gives it to libFuzzer, mutate_main.cc does without; each
// x_fuzz.cc defines both functions.
//
// What a target checks besides "it does not crash": what was decoded encodes, and decodes to the same again; what was
// counted is given back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"

namespace quorate::fuzz {

// What the search starts from: whole, valid inputs.
std::vector<std::string> Seeds();
void Run(std::string_view input);

// CHECKs that what `decode` (to an optional) makes of `input` survives encoding.
template <class Decode, class Encode>
void CheckStable(const Bytes& input, Decode decode, Encode encode) {
  const auto first = decode(input);
  if (!first) return;
  const Bytes once = encode(*first);
  const auto second = decode(once);
  CHECK(second.has_value()) << "what was decoded and encoded does not decode";
  CHECK(encode(*second) == once) << "what was decoded and encoded decodes to something else";
}

inline void Store32(std::string* text, std::size_t at, std::uint32_t value) {
  std::memcpy(text->data() + at, &value, sizeof value);
}

// Gives the records that `text` consists of from `at` on (2 bytes of magic, version, type, length 4, checksum 4, body)
// the magic, length and checksum they should have: random changes would otherwise never get past the checksum.
inline void SealRecords(std::string_view magic, std::size_t at, std::string* text) {
  constexpr std::size_t kHeader = 12;
  while (text->size() >= at + kHeader) {
    std::uint32_t length = 0;
    std::memcpy(&length, text->data() + at + 4, sizeof length);
    if (length > text->size() - at - kHeader) length = static_cast<std::uint32_t>(text->size() - at - kHeader);
    text->replace(at, magic.size(), magic);
    Store32(text, at + 4, length);
    const std::string_view record = std::string_view(*text).substr(at, kHeader + length);
    Store32(text, at + 8, ExtendCrc32c(Crc32c(record.substr(0, 8)), record.substr(kHeader)));
    at += record.size();
  }
}

}  // namespace quorate::fuzz
