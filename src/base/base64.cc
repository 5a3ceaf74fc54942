#include "base/base64.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace quorate {
namespace {

constexpr std::string_view kAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::int8_t kNoDigit = -1;

constexpr std::array<std::int8_t, 256> kDigits = [] {
  std::array<std::int8_t, 256> digits{};
  for (std::int8_t& digit : digits) digit = kNoDigit;
  for (std::size_t i = 0; i < kAlphabet.size(); ++i) {
    digits[static_cast<unsigned char>(kAlphabet[i])] = static_cast<std::int8_t>(i);
  }
  return digits;
}();

bool IsLineEnd(char c) {
  return c == '\n' || c == '\r';
}

class Decoder {
 public:
  Decoder(std::string_view text, std::string* bytes) : text_(text), bytes_(*bytes) {}

  // Whether all was right; if not, where() is the offset.
  bool Run() {
    for (; at_ < text_.size(); ++at_) {
      const char c = text_[at_];
      if (IsLineEnd(c)) continue;
      const std::int8_t digit = kDigits[static_cast<unsigned char>(c)];
      if (digit == kNoDigit) return c == '=' ? Padding() : Wrong(at_);
      group_ = group_ << 6 | static_cast<std::uint32_t>(digit);
      if (++held_ == 4) Flush(3);
    }
    return held_ == 0 || Wrong(at_ - held_);
  }
  std::size_t where() const { return where_; }

 private:
  bool Wrong(std::size_t where) {
    where_ = where;
    return false;
  }
  void SkipLineEnds() {
    while (at_ < text_.size() && IsLineEnd(text_[at_])) ++at_;
  }
  // Nothing but the rest of the padding may follow.
  bool Padding() {
    if (held_ < 2) return Wrong(at_);
    const std::size_t count = held_ - 1;
    ++at_;
    if (held_ == 2) {
      SkipLineEnds();
      if (at_ == text_.size()) return Wrong(at_);
      if (text_[at_] != '=') return Wrong(at_ - 1);
      ++at_;
    }
    SkipLineEnds();
    if (at_ < text_.size()) return Wrong(at_);
    group_ <<= 6 * (4 - held_);
    Flush(count);
    return true;
  }
  void Flush(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) bytes_.push_back(static_cast<char>(group_ >> (16 - 8 * i)));
    group_ = 0;
    held_ = 0;
  }

  const std::string_view text_;
  std::string& bytes_;
  std::size_t at_ = 0;
  std::size_t where_ = 0;
  std::uint32_t group_ = 0;
  std::size_t held_ = 0;  // digits in group_
};

}  // namespace

void AppendBase64(std::string_view bytes, std::string* out) {
  const std::size_t begin = out->size();
  out->resize(begin + (bytes.size() + 2) / 3 * 4);
  char* to = out->data() + begin;
  const auto byte = [bytes](std::size_t at) -> std::uint32_t {
    return at < bytes.size() ? static_cast<unsigned char>(bytes[at]) : 0;
  };
  for (std::size_t at = 0; at < bytes.size(); at += 3) {
    const std::uint32_t group = byte(at) << 16 | byte(at + 1) << 8 | byte(at + 2);
    *to++ = kAlphabet[group >> 18];
    *to++ = kAlphabet[group >> 12 & 0x3f];
    *to++ = kAlphabet[group >> 6 & 0x3f];
    *to++ = kAlphabet[group & 0x3f];
  }
  std::fill(to - (3 - bytes.size() % 3) % 3, to, '=');
}

bool DecodeBase64(std::string_view text, std::string* bytes, std::string* error) {
  bytes->reserve(text.size() / 4 * 3);
  Decoder decoder(text, bytes);
  if (decoder.Run()) return true;
  *error = "illegal base64 data at input byte " + std::to_string(decoder.where());
  return false;
}

}  // namespace quorate
