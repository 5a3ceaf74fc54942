// Endpoint is the address at which a member serves clients. This file parses the endpoint lists that flags and client
// options contain. Any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/posix/tls_context.h"

namespace quorate::client {

struct Endpoint {
  std::string host;  // A host name or IP address, or "unix://PATH" for a Unix socket, which has no port and no TLS.
  std::uint16_t port = 0;
  std::shared_ptr<env::TlsContext> tls = nullptr;  // Null means plaintext.
  std::string space = {};  // Sent with each call. Empty selects the space that the address serves.
  std::string token = {};  // An auth token that is sent with each call, unless it is empty.
  std::string ToString() const;
  std::string Url() const;  // Returns the endpoint in a form that ParseEndpoints accepts.
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

// Parses a list such as "host:port,http://host:port,[::1]:2379,https://host:port,unix:///path". Returns
// INVALID_ARGUMENT with the offending item if the list is malformed. An endpoint without a scheme uses TLS if `tls` is
// not null. An https:// endpoint requires `tls`.
Result<std::vector<Endpoint>> ParseEndpoints(std::string_view list,
                                             const std::shared_ptr<env::TlsContext>& tls = nullptr);
// Sets `space` on every endpoint. Returns an error in `endpoints` unchanged.
Result<std::vector<Endpoint>> InSpace(const std::string& space, Result<std::vector<Endpoint>> endpoints);

}  // namespace quorate::client
