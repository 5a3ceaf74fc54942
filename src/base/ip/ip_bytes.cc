#include "base/ip/ip_bytes.h"

#include <arpa/inet.h>

namespace quorate {

std::optional<std::string> ParseIpBytes(std::string_view text) {
  if (text.size() >= INET6_ADDRSTRLEN || text.contains('\0')) return std::nullopt;
  char terminated[INET6_ADDRSTRLEN] = {};
  text.copy(terminated, text.size());

  char buffer[16];
  if (::inet_pton(AF_INET, terminated, buffer) == 1) return std::string(buffer, 4);
  if (::inet_pton(AF_INET6, terminated, buffer) != 1) return std::nullopt;
  std::string_view bytes(buffer, sizeof buffer);
  if (bytes.starts_with(kIpv4MappedPrefix)) bytes.remove_prefix(kIpv4MappedPrefix.size());
  return std::string(bytes);
}

}  // namespace quorate
