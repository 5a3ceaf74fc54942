#include "toolkit/go_text.h"

#include <array>
#include <charconv>
#include <system_error>

#include "base/quantities.h"
#include "base/utf8.h"
#include "toolkit/fields.h"

namespace quorate::cli {
namespace {

// Consumes the base prefix, as strconv does for base 0, and returns the base.
int TakeBasePrefix(std::string_view* digits) {
  constexpr std::array<std::pair<std::string_view, int>, 3> kPrefixes{{{"xX", 16}, {"oO", 8}, {"bB", 2}}};
  if (digits->size() < 2 || digits->front() != '0') return 10;
  for (const auto& [letters, base] : kPrefixes) {
    if (letters.find((*digits)[1]) == std::string_view::npos) continue;
    digits->remove_prefix(2);
    return base;
  }
  return 8;
}

template <class Number>
Result<Number> ParseNumber(const char* function, std::string_view text, int base) {
  const auto make_error = [&](const char* reason) {
    return Status::InvalidArgument(std::string("strconv.") + function + ": parsing " + GoQuoted(text) + ": " + reason);
  };
  std::string_view digits = text;
  const bool negative = std::is_signed_v<Number> && digits.starts_with('-');
  if (std::is_signed_v<Number> && (negative || digits.starts_with('+'))) digits.remove_prefix(1);
  if (base == 0) base = TakeBasePrefix(&digits);
  if (digits.empty() || digits.front() == '-') return make_error("invalid syntax");
  const std::string number = (negative ? "-" : "") + std::string(digits);
  Number value = 0;
  const char* const end = number.data() + number.size();
  const auto [stop, error] = std::from_chars(number.data(), end, value, base);
  if (stop != end || error == std::errc::invalid_argument) return make_error("invalid syntax");
  if (error == std::errc::result_out_of_range) return make_error("value out of range");
  return value;
}

}  // namespace

bool TakeGoEscape(std::string_view* rest, std::string* out) {
  constexpr std::string_view kLetters = "abfnrtv\\\"";
  constexpr std::string_view kUnescaped = "\a\b\f\n\r\t\v\\\"";
  if (rest->empty()) return false;
  const char kind = rest->front();
  if (const std::size_t pos = kLetters.find(kind); pos != std::string_view::npos) {
    *out += kUnescaped[pos];
    rest->remove_prefix(1);
    return true;
  }
  const bool octal = kind >= '0' && kind <= '7';
  const std::size_t length = octal ? 3 : kind == 'x' ? 2 : kind == 'u' ? 4 : kind == 'U' ? 8 : 0;
  if (!octal) rest->remove_prefix(1);
  std::uint32_t code = 0;
  const std::string_view digits = rest->substr(0, length);
  const auto [stop, error] = std::from_chars(digits.data(), digits.data() + digits.size(), code, octal ? 8 : 16);
  if (length == 0 || digits.size() < length || error != std::errc() || stop != digits.data() + length) return false;
  rest->remove_prefix(length);
  if (length > 3 && (code > 0x10ffff || (code >= 0xd800 && code < 0xe000))) return false;
  if (length > 3) {
    AppendUtf8(code, out);
  } else if (code > 0xff) {
    return false;
  } else {
    *out += static_cast<char>(code);
  }
  return true;
}

Result<std::int64_t> ParseInt(std::string_view text, int base) {
  return ParseNumber<std::int64_t>("ParseInt", text, base);
}

Result<std::uint64_t> ParseUint(std::string_view text, int base) {
  return ParseNumber<std::uint64_t>("ParseUint", text, base);
}

Result<bool> ParseBool(std::string_view text) {
  Result<bool> value = ParseBoolValue(text);
  if (value.ok() && Trim(text) == text) return value;
  return Status::InvalidArgument("strconv.ParseBool: parsing " + GoQuoted(text) + ": invalid syntax");
}

Result<std::chrono::nanoseconds> ParseGoDuration(std::string_view text) {
  const Result<std::uint64_t> time = ParseDuration(text);
  if (time.ok()) return std::chrono::nanoseconds(*time);
  const bool bare = !text.empty() && text.find_first_not_of("0123456789.") == std::string_view::npos;
  return Status::InvalidArgument((bare ? "time: missing unit in duration " : "time: invalid duration ") +
                                 GoQuoted(text));
}

std::optional<std::string> TakeQuoted(std::string_view* rest) {
  if (rest->empty() || (rest->front() != '"' && rest->front() != '`')) return std::nullopt;
  const char quote = rest->front();
  std::string word;
  for (rest->remove_prefix(1); !rest->empty();) {
    const char c = rest->front();
    rest->remove_prefix(1);
    if (c == quote) return word;
    if (c != '\\' || quote == '`') {
      word += c;
    } else if (!TakeGoEscape(rest, &word)) {
      return std::nullopt;
    }
  }
  return std::nullopt;
}

}  // namespace quorate::cli
