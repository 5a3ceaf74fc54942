// Request holds a parsed HTTP request, including the parameters that all routes share. It is not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "frontend/consul/options.h"
#include "net/http/http_server.h"

namespace quorate::frontend::consul {

// `quorate agent` names its node here when it forwards a request.
inline constexpr char kNodeHeader[] = "x-quorate-node";
inline constexpr char kNodeSecretHeader[] = "x-quorate-secret";     // See agent_identity.h.
inline constexpr char kClientAddressHeader[] = "x-quorate-client";  // In it, an agent reports its client's address.

inline constexpr char kReasonParameter[] = "quorate-reason";  // See coord::Origin::reason.

inline constexpr std::uint64_t kJsonBytesMax = 512 << 10;  // The body limit of routes without Route::kLargeBody.

// Snapshots may have any size, so members and agents stream them.
inline bool IsSnapshotRequest(const net::HttpRequest& http, std::string_view method) {
  return http.method == method && (http.target == "/v1/snapshot" || http.target.starts_with("/v1/snapshot?"));
}

struct ConsoleCaller {
  std::string user;      // Empty if nobody has logged in to the console.
  bool is_root = false;  // The user is root of the space, so ACLs do not apply.
};

struct Request {
  std::string name;  // The part of the path after the route's prefix.
  std::string body;
  bool body_is_streamed = false;
  Pairs parameters;  // In request order.
  std::string token, node;
  std::string node_secret, certificate_name;  // Set only in the requests that an agent makes for itself.
  bool from_administrator = false;            // The client presented the certificate of an administrator of the space.
  std::unique_ptr<const ConsoleCaller> console;  // Set if the console makes the request.
  bool wants_text = false, wants_prometheus = false, accepts_gzip = false;
  bool stale = false, consistent = false, cached = false;
  std::uint64_t stale_ns_max = 0;  // Zero means no limit.
  Index index = 0;
  std::uint64_t wait_ns = 0;

  Status Parse(std::string_view query, const net::HttpHeaders& headers);
  bool Has(std::string_view parameter) const;
  const std::string& operator[](std::string_view parameter) const;  // Returns the first value, or an empty string.
  Strings All(std::string_view parameter) const;
  std::string_view BodyOrEmptyObject() const { return body.empty() ? "{}" : std::string_view(body); }
  const char* consistency() const { return stale ? "stale" : consistent ? "consistent" : "leader"; }

 private:
  Status ParseConsistency();
  Status ParseWait();
};

}  // namespace quorate::frontend::consul
