#include "frontend/json/scanner.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "base/hex.h"
#include "base/utf8.h"

namespace quorate::frontend::json {
namespace {

constexpr std::size_t kDepthMax = 10'000;  // encoding/json's

bool IsSpace(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}
bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}

// A byte of the text as Go names it in an error: as if it were a character of Latin-1.
std::string CharacterName(char c) {
  if (c == '\'') return R"('\'')";
  if (c == '"') return R"('"')";
  std::string text;
  AppendUtf8(static_cast<unsigned char>(c), &text);
  std::string name = Quoted(text);
  name.front() = name.back() = '\'';
  return name;
}

class Scanner {
 public:
  Scanner(Document* document, std::size_t at) : document_(*document), text_(document->text), at_(at) {}

  Scanned Run() {
    document_.nodes.clear();
    for (Expect expect = Expect::kValue;;) {
      while (at_ < text_.size() && IsSpace(text_[at_])) ++at_;
      if (at_ == text_.size()) return document_.nodes.empty() ? Scanned::kNothing : EndsEarly();
      if (!Step(&expect)) return Scanned::kError;
      if (open_.empty() && expect == Expect::kAfterValue) return Scanned::kValue;
    }
  }
  std::size_t at() const { return at_; }
  std::string&& error() { return std::move(error_); }

 private:
  enum class Expect { kValue, kValueOrEnd, kKey, kKeyOrEnd, kColon, kAfterValue };

  bool Step(Expect* expect) {
    const char c = text_[at_];
    switch (*expect) {
      case Expect::kValueOrEnd:
        if (c == ']') return CloseContainer(expect);
        return Value(c, expect);
      case Expect::kValue:
        return Value(c, expect);
      case Expect::kKeyOrEnd:
        if (c == '}') return CloseContainer(expect);
        return Key(c, expect);
      case Expect::kKey:
        return Key(c, expect);
      case Expect::kColon:
        if (c != ':') return Unexpected("after object key");
        ++at_;
        *expect = Expect::kValue;
        return true;
      case Expect::kAfterValue:
        return AfterValue(c, expect);
    }
    return false;
  }

  bool Value(char c, Expect* expect) {
    *expect = Expect::kAfterValue;
    switch (c) {
      case '{':
        *expect = Expect::kKeyOrEnd;
        return OpenContainer(Kind::kObject);
      case '[':
        *expect = Expect::kValueOrEnd;
        return OpenContainer(Kind::kArray);
      case '"':
        return String();
      case 't':
        return Literal("true", Kind::kTrue);
      case 'f':
        return Literal("false", Kind::kFalse);
      case 'n':
        return Literal("null", Kind::kNull);
      default:
        return c == '-' || IsDigit(c) ? Number() : Unexpected("looking for beginning of value");
    }
  }

  bool Key(char c, Expect* expect) {
    if (c != '"') return Unexpected("looking for beginning of object key string");
    *expect = Expect::kColon;
    return String();
  }

  bool AfterValue(char c, Expect* expect) {
    const bool object = document_.nodes[open_.back()].kind == Kind::kObject;
    if (c == ',') {
      ++at_;
      *expect = object ? Expect::kKey : Expect::kValue;
      return true;
    }
    if (c == (object ? '}' : ']')) return CloseContainer(expect);
    return Unexpected(object ? "after object key:value pair" : "after array element");
  }

  bool OpenContainer(Kind kind) {
    if (open_.size() >= kDepthMax) return Unexpected("exceeded max depth");
    open_.push_back(static_cast<std::uint32_t>(document_.nodes.size()));
    document_.nodes.push_back({.begin = Offset(at_++), .kind = kind});
    return true;
  }
  bool CloseContainer(Expect* expect) {
    Node& container = document_.nodes[open_.back()];
    container.end = Offset(++at_);
    container.next = static_cast<std::uint32_t>(document_.nodes.size());
    open_.pop_back();
    *expect = Expect::kAfterValue;
    return true;
  }
  bool Add(std::size_t begin, Kind kind) {
    document_.nodes.push_back(
        {Offset(begin), Offset(at_), static_cast<std::uint32_t>(document_.nodes.size() + 1), kind});
    return true;
  }

  bool String() {
    const std::size_t begin = at_++;
    for (; at_ < text_.size(); ++at_) {
      const char c = text_[at_];
      if (c == '"') {
        ++at_;
        return Add(begin, Kind::kString);
      }
      if (static_cast<unsigned char>(c) < 0x20) return Unexpected("in string literal");
      if (c == '\\' && !Escape()) return false;
    }
    return EndsEarlyHere();
  }

  // at_ is on the backslash, and in the end on the last character of the escape.
  bool Escape() {
    if (++at_ == text_.size()) return EndsEarlyHere();
    if (std::string_view(R"(bfnrt\/")").find(text_[at_]) != std::string_view::npos) return true;
    if (text_[at_] != 'u') return Unexpected("in string escape code");
    for (int digit = 0; digit < 4; ++digit) {
      if (++at_ == text_.size()) return EndsEarlyHere();
      if (HexDigitValue(text_[at_]) < 0) return Unexpected("in \\u hexadecimal character escape");
    }
    return true;
  }

  bool Literal(std::string_view word, Kind kind) {
    const std::size_t begin = at_;
    for (std::size_t i = 1; i < word.size(); ++i) {
      if (++at_ == text_.size()) return EndsEarlyHere();
      if (text_[at_] != word[i]) {
        return Unexpected("in literal " + std::string(word) + " (expecting '" + word[i] + "')");
      }
    }
    ++at_;
    return Add(begin, kind);
  }

  bool Digits(const char* otherwise) {
    if (at_ == text_.size()) return EndsEarlyHere();
    if (!IsDigit(text_[at_])) return Unexpected(otherwise);
    while (Is(IsDigit)) ++at_;
    return true;
  }
  template <class Matches>
  bool Is(Matches matches) const {
    return at_ < text_.size() && matches(text_[at_]);
  }
  bool Number() {
    const std::size_t begin = at_;
    if (text_[at_] == '-') ++at_;
    if (Is([](char c) { return c == '0'; })) {
      ++at_;
    } else if (!Digits("in numeric literal")) {
      return false;
    }
    if (Is([](char c) { return c == '.'; })) {
      ++at_;
      if (!Digits("after decimal point in numeric literal")) return false;
    }
    if (Is([](char c) { return c == 'e' || c == 'E'; })) {
      ++at_;
      if (Is([](char c) { return c == '+' || c == '-'; })) ++at_;
      if (!Digits("in exponent of numeric literal")) return false;
    }
    return Add(begin, Kind::kNumber);
  }

  static std::uint32_t Offset(std::size_t at) { return static_cast<std::uint32_t>(at); }
  bool Fail(std::string error) {
    error_ = std::move(error);
    return false;
  }
  bool Unexpected(const std::string& where) {
    return Fail("invalid character " + CharacterName(text_[at_]) + " " + where);
  }
  bool EndsEarlyHere() { return Fail("unexpected EOF"); }
  Scanned EndsEarly() {
    EndsEarlyHere();
    return Scanned::kError;
  }

  Document& document_;
  const std::string_view text_;
  std::size_t at_;
  std::vector<std::uint32_t> open_;  // the containers around at_
  std::string error_;
};

std::uint32_t HexValue(std::string_view four) {
  std::uint32_t value = 0;
  for (const char c : four) {
    value = value * 16 + static_cast<std::uint32_t>(HexDigitValue(c));
  }
  return value;
}

// The character of the escape sequence \uXXXX at `at`, or of two that make one; moves `at` behind.
std::uint32_t UnicodeEscape(std::string_view text, std::size_t* at) {
  const std::uint32_t first = HexValue(text.substr(*at + 2, 4));
  *at += 6;
  if (first < 0xd800 || first > 0xdfff) return first;
  if (first < 0xdc00 && text.substr(*at, 2) == "\\u") {
    const std::uint32_t second = HexValue(text.substr(*at + 2, 4));
    if (second >= 0xdc00 && second <= 0xdfff) {
      *at += 6;
      return 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
    }
  }
  return kReplacementCharacter;
}

}  // namespace

Scanned ScanNext(Document* document, std::size_t* at, std::string* error) {
  Scanner scanner(document, *at);
  const Scanned scanned = scanner.Run();
  if (scanned == Scanned::kError) *error = scanner.error();
  *at = scanner.at();
  return scanned;
}

bool ScanWhole(Document* document, std::string* error) {
  std::size_t at = 0;
  const Scanned scanned = ScanNext(document, &at, error);
  if (scanned == Scanned::kNothing || (scanned == Scanned::kError && *error == "unexpected EOF")) {
    *error = "unexpected end of JSON input";
    return false;
  }
  if (scanned == Scanned::kError) return false;
  for (; at < document->text.size(); ++at) {
    if (IsSpace(document->text[at])) continue;
    *error = "invalid character " + CharacterName(document->text[at]) + " after top-level value";
    return false;
  }
  return true;
}

std::string Unescape(std::string_view quoted) {
  const std::string_view text = quoted.substr(1, quoted.size() - 2);
  std::string out;
  out.reserve(text.size());
  for (std::size_t at = 0; at < text.size();) {
    if (text[at] != '\\') {
      const std::size_t end = std::min(text.find('\\', at), text.size());
      AppendValidUtf8(text.substr(at, end - at), &out);
      at = end;
      continue;
    }
    const char escape = text[at + 1];
    if (escape == 'u') {
      AppendUtf8(UnicodeEscape(text, &at), &out);
      continue;
    }
    constexpr std::string_view kEscapes = "bfnrt";
    const std::size_t which = kEscapes.find(escape);
    out.push_back(which == std::string_view::npos ? escape : "\b\f\n\r\t"[which]);
    at += 2;
  }
  return out;
}

std::string Quoted(std::string_view text) {
  std::string out = "\"";
  for (std::size_t at = 0; at < text.size();) {
    const Utf8 character = DecodeUtf8(text.substr(at));
    const std::string_view bytes = text.substr(at, character.length);
    at += character.length;
    std::array<char, 16> buffer;
    const auto print = [&](const char* format, unsigned value) {
      out.append(buffer.data(), static_cast<std::size_t>(std::snprintf(buffer.data(), buffer.size(), format, value)));
    };
    constexpr std::string_view kNamed = "\a\b\f\n\r\t\v\\\"";
    const std::size_t named = bytes.size() == 1 ? kNamed.find(bytes[0]) : std::string_view::npos;
    if (named != std::string_view::npos) {
      out.append({'\\', "abfnrtv\\\""[named]});
    } else if (!character.valid) {
      print("\\x%02x", static_cast<unsigned char>(bytes[0]));
    } else if (character.code < 0x20 || character.code == 0x7f) {
      print("\\x%02x", character.code);
    } else if ((character.code >= 0x80 && character.code <= 0xa0) || character.code == 0xad) {
      print("\\u%04x", character.code);
    } else {
      out.append(bytes);
    }
  }
  return out + "\"";
}

}  // namespace quorate::frontend::json
