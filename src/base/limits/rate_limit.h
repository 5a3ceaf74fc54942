// RateLimit is an operator's limit on the requests in one space. Each member enforces it for its own clients.
#pragma once

#include <cstdint>
#include <string>

namespace quorate {

struct RateLimit {
  std::string space;
  std::string caller = {};                // If not empty, only this caller's requests count.
  std::string host = {};                  // If not empty, only the requests from this IP address count.
  std::uint64_t requests_per_second = 0;  // Zero means no limit.
  std::uint64_t bytes_per_second = 0;     // Covers requests and responses. Zero means no limit.
  bool report_only = false;

  friend bool operator==(const RateLimit&, const RateLimit&) = default;
};

}  // namespace quorate
