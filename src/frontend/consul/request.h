// Request: what the API keeps of an HTTP request, with the parameters that all routes share. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "frontend/consul/options.h"
#include "net/http/http_server.h"

namespace quorate::frontend::consul {

inline constexpr char kNodeHeader[] = "x-quorate-node";  // `quorate agent` says whose requests it passes on

inline constexpr std::uint64_t kJsonBytesMax = 512 << 10;  // larger bodies are few, and not taken while many arrive

struct Request {
  std::string name;  // the path behind the route's own
  std::string body;
  Pairs parameters;  // in their order
  std::string token, node;
  bool wants_text = false;
  bool stale = false, consistent = false, cached = false;
  std::uint64_t stale_ns_max = 0;  // 0: no bound
  Index index = 0;
  std::uint64_t wait_ns = 0;

  Status Parse(std::string_view query, const net::HttpHeaders& headers);
  bool Has(std::string_view parameter) const;
  const std::string& operator[](std::string_view parameter) const;  // the first; empty if there is none
  Strings All(std::string_view parameter) const;
  std::string_view BodyOrEmptyObject() const { return body.empty() ? "{}" : std::string_view(body); }
  const char* consistency() const { return stale ? "stale" : consistent ? "consistent" : "leader"; }

 private:
  Status ParseConsistency();
  Status ParseWait();
};

}  // namespace quorate::frontend::consul
