#include "base/utf8.h"

namespace quorate {
namespace {

constexpr std::uint32_t kCodeMax = 0x10ffff;

std::uint32_t Byte(char c) {
  return static_cast<unsigned char>(c);
}

}  // namespace

Utf8 DecodeUtf8(std::string_view text) {
  const std::uint32_t first = Byte(text[0]);
  if (first < 0x80) return {first, 1, true};
  const std::size_t length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || text.size() < length) return {};
  std::uint32_t code = first & (0x7fu >> length);
  for (std::size_t i = 1; i < length; ++i) {
    if ((Byte(text[i]) & 0xc0) != 0x80) return {};
    code = code << 6 | (Byte(text[i]) & 0x3f);
  }
  const std::uint32_t least = length == 2 ? 0x80 : length == 3 ? 0x800 : 0x10000;
  if (code < least || code > kCodeMax || (code >= 0xd800 && code <= 0xdfff)) return {};
  return {code, length, true};
}

void AppendUtf8(std::uint32_t code, std::string* out) {
  const auto tail = [out, code](int shift) { out->push_back(static_cast<char>(0x80 | (code >> shift & 0x3f))); };
  if (code < 0x80) {
    out->push_back(static_cast<char>(code));
  } else if (code < 0x800) {
    out->push_back(static_cast<char>(0xc0 | code >> 6));
    tail(0);
  } else if (code < 0x10000) {
    out->push_back(static_cast<char>(0xe0 | code >> 12));
    tail(6);
    tail(0);
  } else {
    out->push_back(static_cast<char>(0xf0 | code >> 18));
    tail(12);
    tail(6);
    tail(0);
  }
}

void AppendValidUtf8(std::string_view text, std::string* out) {
  while (!text.empty()) {
    const Utf8 character = DecodeUtf8(text);
    if (character.valid) {
      out->append(text.substr(0, character.length));
    } else {
      AppendUtf8(kReplacementCharacter, out);
    }
    text.remove_prefix(character.length);
  }
}

}  // namespace quorate
