// Encodes the gRPC metadata with which a write presents its fencing tokens, or declares that it is forced.
// proto/quorate/locks.proto describes the format. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/hex.h"

namespace quorate::client {

inline constexpr char kFenceMetadata[] = "quorate-fence";
inline constexpr char kForceMetadata[] = "quorate-force";
inline constexpr char kForceByMetadata[] = "quorate-force-by";

// Percent-encodes `text`. Unlike net::PercentEncode, it also escapes the list separators ',' and '=', and spaces,
// because a header value must not end in a space.
inline std::string EscapeMetadata(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > ' ' && byte <= '~' && c != '%' && c != ',' && c != '=') {
      out += c;
    } else {
      AppendPercentEncoded(byte, &out);
    }
  }
  return out;
}

// Appends a token to the value of kFenceMetadata. `lock` may be empty, because the server can find the lock from the
// token.
inline void AppendFence(std::string_view lock, std::int64_t token, std::string* list) {
  if (!list->empty()) *list += ',';
  if (!lock.empty()) *list += EscapeMetadata(lock) + "=";
  *list += std::to_string(token);
}

}  // namespace quorate::client
