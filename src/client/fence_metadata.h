// The metadata by which a write shows its fencing tokens, or says that it is forced (proto/quorate/locks.proto).
//
// For the client library and the commands. Thread rule: pure. Invariant: no name can be taken for a part of the list.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::client {

inline constexpr char kFenceMetadata[] = "quorate-fence";
inline constexpr char kForceMetadata[] = "quorate-force";
inline constexpr char kForceByMetadata[] = "quorate-force-by";

// Percent-encoded. Unlike net::PercentEncode also the list's own signs, and blanks, with which no header may end.
inline std::string EscapeMetadata(std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > ' ' && byte <= '~' && c != '%' && c != ',' && c != '=') {
      out += c;
    } else {
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return out;
}

// `lock` may be empty: the server knows whose token it is.
inline void AppendFence(std::string_view lock, std::int64_t token, std::string* list) {
  if (!list->empty()) *list += ',';
  if (!lock.empty()) *list += EscapeMetadata(lock) + "=";
  *list += std::to_string(token);
}

}  // namespace quorate::client
