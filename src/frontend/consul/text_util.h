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
inline Status BadRequest(std::string message) {
  return Status::InvalidArgument(std::move(message));
}
inline Status Error(std::string message) {  // 500, which Consul says to most mistakes too
  return Status::Internal(std::move(message));
}
inline Status Unsupported(const std::string& message) {
  return {StatusCode::kUnimplemented, "quorate: " + message};
}

Result<std::uint64_t> ParseUnsigned(std::string_view text);
Result<std::int64_t> ParseGoDuration(std::string_view text);
std::string FormatGoDuration(std::uint64_t ns);  // "1m30s"
std::optional<std::int64_t> ParseTime(const std::string& text);
std::string FormatRfc3339Nano(std::int64_t wall_ns);

std::string HexOf(std::string_view bytes);
std::string Sha256Of(std::string_view bytes);
std::string UuidOf(std::string_view bytes);  // of the first sixteen
std::string NewUuid(env::Random& random);
bool IsUuid(std::string_view text);
Status CheckIdLength(const std::string& kind, std::string_view id);
bool IsPlainName(std::string_view text);             // letters, digits, - and _
std::string IpFamilyOf(const std::string& address);  // "ipv4", "ipv6", or empty

// Like text.find(part, from), but in linear time for any input. REQUIRES from <= text.size().
std::size_t FindSubstring(std::string_view text, std::string_view part, std::size_t from = 0);

std::string EscapeUrl(std::string_view text);  // slashes stay
std::optional<std::string> UnescapeUrl(std::string_view text, bool plus_is_space);

}  // namespace quorate::frontend::consul
