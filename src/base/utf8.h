// UTF-8 a character at a time. Thread rule: plain functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate {

inline constexpr std::uint32_t kReplacementCharacter = 0xfffd;

struct Utf8 {
  std::uint32_t code = kReplacementCharacter;
  std::size_t length = 1;
  bool valid = false;
};
// The first character of a text that is not empty; a byte that begins none is of length 1.
Utf8 DecodeUtf8(std::string_view text);

void AppendUtf8(std::uint32_t code, std::string* out);
// Every byte that belongs to no character becomes kReplacementCharacter.
void AppendValidUtf8(std::string_view text, std::string* out);

}  // namespace quorate
