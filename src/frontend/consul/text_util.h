// Functions that parse and format numbers, times and ids the way Consul does, with Consul's error messages. They may be
// called on any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/random.h"

namespace quorate::frontend::consul {

// A handler's error becomes the HTTP response: INVALID_ARGUMENT is 400, NOT_FOUND is 404, and so on (see call.cc).
inline Status BadRequest(std::string message) {
  return Status::InvalidArgument(std::move(message));
}
inline Status Error(std::string message) {  // Status 500, which Consul also returns for most client errors.
  return Status::Internal(std::move(message));
}
inline Status Unsupported(const std::string& message) {
  return {StatusCode::kUnimplemented, "quorate: " + message};
}

Result<std::uint64_t> ParseUnsigned(std::string_view text);
Result<std::int64_t> ParseGoDuration(std::string_view text);
std::optional<std::int64_t> ParseTime(const std::string& text);

std::string UuidOf(std::string_view bytes);  // Formats the first 16 bytes as a UUID.
std::string NewUuid(env::Random& random);
bool IsUuid(std::string_view text);
Status CheckIdLength(const std::string& kind, std::string_view id);
bool IsPlainName(std::string_view text);             // Allows letters, digits, '-' and '_'.
std::string IpFamilyOf(const std::string& address);  // Returns "ipv4", "ipv6", or an empty string.

// Like text.find(part, from), but in linear time for any input. REQUIRES from <= text.size().
std::size_t FindSubstring(std::string_view text, std::string_view part, std::size_t from = 0);

std::string EscapeUrl(std::string_view text);  // Leaves slashes unescaped.
std::optional<std::string> UnescapeUrl(std::string_view text, bool plus_is_space);

// JSON replaces each byte that is not UTF-8 with U+FFFD. Returns false if `text` has such a byte, or that character.
bool IsExactInJson(std::string_view text);

}  // namespace quorate::frontend::consul
