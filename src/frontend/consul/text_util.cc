#include "frontend/consul/text_util.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstring>
#include <ctime>

#include "base/codec.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "base/utf8.h"
#include "frontend/json/scanner.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kUuidLength = 36;

bool IsNameChar(char ch) {
  return std::isalnum(static_cast<unsigned char>(ch)) != 0 || ch == '-' || ch == '_';
}

}  // namespace

Result<std::uint64_t> ParseUnsigned(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error == std::errc() && end == text.end()) return number;
  return Error("strconv.ParseUint: parsing " + json::Quoted(text) +
               (error == std::errc::result_out_of_range ? ": value out of range" : ": invalid syntax"));
}

Result<std::int64_t> ParseGoDuration(std::string_view text) {
  const bool negative = text.starts_with('-');
  const Result<std::uint64_t> ns = ParseDuration(text.substr(negative || text.starts_with('+') ? 1 : 0));
  if (ns.ok() && *ns <= INT64_MAX) return static_cast<std::int64_t>(*ns) * (negative ? -1 : 1);
  return Error((ParseUnsigned(text).ok() ? "time: missing unit in duration " : "time: invalid duration ") +
               json::Quoted(text));
}

// Returns 0 for any time before 1970, because Go's zero time means "not set".
std::optional<std::int64_t> ParseTime(const std::string& text) {
  constexpr auto kSignedSecond = static_cast<std::int64_t>(kSecond);
  std::tm date{}, zone{};
  const char* at = strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &date);
  if (at == nullptr) return std::nullopt;
  std::int64_t ns = 0;
  if (*at == '.') {
    for (std::int64_t unit = kSignedSecond / 10; std::isdigit(static_cast<unsigned char>(*++at)) != 0; unit /= 10)
      ns += (*at - '0') * unit;
  }
  at = strptime(at, "%z", &zone);
  const std::int64_t seconds = timegm(&date) - zone.tm_gmtoff;
  if (at == nullptr || *at != '\0' || seconds >= INT64_MAX / kSignedSecond) return std::nullopt;
  return seconds < 0 ? 0 : seconds * kSignedSecond + ns;
}

std::string UuidOf(std::string_view bytes) {
  std::string uuid = HexBytes(bytes.substr(0, 16));
  for (const std::size_t at : {8, 13, 18, 23}) uuid.insert(at, 1, '-');
  return uuid;
}

std::string NewUuid(env::Random& random) {
  Writer bytes;
  bytes.Put64(random.Next());
  bytes.Put64(random.Next());
  return UuidOf(bytes.str());
}

bool IsUuid(std::string_view text) {
  return std::ranges::equal(
      text, std::string_view("xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"),
      [](unsigned char actual, char expected) { return expected == '-' ? actual == '-' : std::isxdigit(actual) != 0; });
}

Status CheckIdLength(const std::string& kind, std::string_view id) {
  if (id.size() == kUuidLength) return {};  // A malformed id of this length counts as unknown, not as an error.
  return Error("failed " + kind + " lookup: index error: UUID must be 36 characters");
}

bool IsPlainName(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, IsNameChar);
}

std::string IpFamilyOf(const std::string& address) {
  in6_addr bytes{};
  if (inet_pton(AF_INET, address.c_str(), &bytes) == 1) return "ipv4";
  return inet_pton(AF_INET6, address.c_str(), &bytes) == 1 ? "ipv6" : "";
}

std::size_t FindSubstring(std::string_view text, std::string_view part, std::size_t from) {
  if (part.empty()) return from;
  const void* found = ::memmem(text.data() + from, text.size() - from, part.data(), part.size());
  return found == nullptr ? text.npos : static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
}

std::string EscapeUrl(std::string_view text) {
  std::string escaped;
  for (const char& ch : text) {
    if (IsNameChar(ch) || ch == '/' || ch == '.') {
      escaped += ch;
    } else {
      escaped.append("%").append(HexBytes({&ch, 1}));
    }
  }
  return escaped;
}

std::optional<std::string> UnescapeUrl(std::string_view text, bool plus_is_space) {
  if (!plus_is_space && text.find('%') == std::string_view::npos) return std::string(text);
  std::string plain;
  plain.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    auto byte = static_cast<unsigned char>(plus_is_space && text[at] == '+' ? ' ' : text[at]);
    if (byte == '%') {
      const std::string_view digits = text.substr(at + 1, 2);
      if (std::from_chars(digits.begin(), digits.end(), byte, 16).ptr - digits.begin() != 2) return std::nullopt;
      at += 2;
    }
    plain += static_cast<char>(byte);
  }
  return plain;
}

bool IsExactInJson(std::string_view text) {
  if (std::ranges::all_of(text, [](unsigned char byte) { return byte < 0x80; })) return true;
  std::string replaced;
  AppendValidUtf8(text, &replaced);
  return replaced.find("\ufffd") == std::string::npos;
}

}  // namespace quorate::frontend::consul
