// Parses the Host header of HTTP, and other text of the form HOST:PORT. May be used from any thread.
#pragma once

#include <string>

namespace quorate::net {

// Turns "example.com:2379" into "example.com", and "[::1]:2379" into "::1".
inline std::string HostWithoutPort(const std::string& host) {
  if (host.starts_with('[')) return host.substr(1, host.find(']') - 1);
  return host.substr(0, host.find(':'));
}

}  // namespace quorate::net
