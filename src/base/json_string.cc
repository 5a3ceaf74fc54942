#include "base/json_string.h"

#include "base/hex.h"
#include "base/utf8.h"

namespace quorate {
namespace {

bool IsCopiedUnchanged(unsigned char byte, JsonEscaping escaping) {
  if (byte < ' ' || byte == '"' || byte == '\\') return false;
  if (escaping == JsonEscaping::kMinimal) return byte != 0x7f;
  return byte <= 0x7f && byte != '<' && byte != '>' && byte != '&';
}

// Appends the first character of `text`, whose first byte is not copied unchanged. Returns the character's length.
std::size_t AppendSpecialCharacter(std::string_view text, std::string* out) {
  constexpr std::string_view kShortEscaped = "\"\\\n\r\t", kShortEscapeLetters = "\"\\nrt";
  const Utf8 character = DecodeUtf8(text);
  if (const std::size_t at = kShortEscaped.find(text[0]); at != std::string_view::npos) {
    *out += {'\\', kShortEscapeLetters[at]};
  } else if (!character.valid || character.code <= 0x7f || character.code == 0x2028 || character.code == 0x2029) {
    out->append("\\u").append(Hex(character.code, 4));
  } else {
    out->append(text.substr(0, character.length));
  }
  return character.length;
}

}  // namespace

void AppendJsonString(std::string_view text, JsonEscaping escaping, std::string* out) {
  *out += '"';
  while (!text.empty()) {
    std::size_t plain = 0;
    while (plain < text.size() && IsCopiedUnchanged(text[plain], escaping)) ++plain;
    *out += text.substr(0, plain);
    text.remove_prefix(plain != 0 ? plain : AppendSpecialCharacter(text, out));
  }
  *out += '"';
}

std::string JsonString(std::string_view text, JsonEscaping escaping) {
  std::string json;
  AppendJsonString(text, escaping, &json);
  return json;
}

}  // namespace quorate
