// Numbers, times and ids as Consul writes them, and its words where they are wrong. Thread rule: plain functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/random.h"

namespace quorate::frontend::consul {

// A handler's Status is its answer: INVALID_ARGUMENT is 400, NOT_FOUND 404, and so on (call.cc).
inline Status BadRequest(std::string text) {
  return Status::InvalidArgument(std::move(text));
}
inline Status Error(std::string text) {  // 500, which Consul says to most mistakes too
  return Status::Internal(std::move(text));
}
inline Status NotHere(const std::string& text) {
  return {StatusCode::kUnimplemented, "quorate: " + text};
}

Result<std::uint64_t> ParseUnsigned(std::string_view text);
Result<std::int64_t> ParseGoDuration(std::string_view text);
std::string DurationText(std::uint64_t ns);  // "1m30s"
std::optional<std::int64_t> ParseTime(const std::string& text);
std::string TimeText(std::int64_t wall_ns);

std::string HexOf(std::string_view bytes);
std::string Sha256Of(std::string_view bytes);
std::string UuidOf(std::string_view bytes);  // of the first sixteen
std::string NewUuid(env::Random& random);
bool IsUuid(std::string_view text);
Status CheckId(const std::string& of, std::string_view id);
bool IsPlainName(std::string_view text);             // letters, digits, - and _
std::string IpFamilyOf(const std::string& address);  // "ipv4", "ipv6", or empty

// Like text.find(part, from), but in linear time for any input. REQUIRES from <= text.size().
std::size_t FindText(std::string_view text, std::string_view part, std::size_t from = 0);

std::string EscapeUrl(std::string_view text);  // slashes stay
std::optional<std::string> UnescapeUrl(std::string_view text, bool plus_is_blank);

}  // namespace quorate::frontend::consul
