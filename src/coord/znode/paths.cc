#include "coord/znode/paths.h"

#include <algorithm>
#include <cstdint>

namespace quorate::coord {
namespace {

// Returns the length in bytes of the first character, or 0 if it is not allowed. ZooKeeper validates paths as UTF-16.
// It therefore rejects characters that need surrogates, and invalid UTF-8, which it decodes as U+FFFD.
std::size_t AllowedCharacterBytes(std::string_view text) {
  const auto lead = static_cast<std::uint8_t>(text[0]);
  if (lead < 0x80) return lead >= 0x20 && lead != 0x7f ? 1 : 0;
  const std::size_t size = lead < 0xe0 ? 2 : 3;
  if (lead < 0xc0 || lead >= 0xf0 || text.size() < size) return 0;
  std::uint32_t code = lead & 0x1fU;
  for (const char next : text.substr(1, size - 1)) {
    if ((next & 0xc0) != 0x80) return 0;
    code = code << 6 | (next & 0x3f);
  }
  const bool allowed = code >= (size == 2 ? 0xa0 : 0x800) && (code < 0xd800 || (code >= 0xf900 && code < 0xfff0));
  return allowed ? size : 0;
}

bool IsValidSegment(std::string_view segment) {
  if (segment.empty() || segment == "." || segment == "..") return false;
  while (!segment.empty()) {
    const std::size_t size = AllowedCharacterBytes(segment);
    if (size == 0) return false;
    segment.remove_prefix(size);
  }
  return true;
}

}  // namespace

bool IsValidPath(std::string_view path) {
  if (!path.starts_with('/')) return false;
  for (path = ChildPrefixOf(path); !path.empty();) {
    const std::size_t end = std::min(path.find('/', 1), path.size());
    if (!IsValidSegment(path.substr(1, end - 1))) return false;
    path.remove_prefix(end);
  }
  return true;
}

}  // namespace quorate::coord
