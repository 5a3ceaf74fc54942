// Endpoint: where a member serves clients, as flags and options name it.
//
// Used by EtcdClient and by the client library. Thread rule: plain values.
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
  std::string host;  // or a socket file, "unix://PATH", which has no port and no TLS
  std::uint16_t port = 0;
  std::shared_ptr<env::TlsContext> tls = nullptr;  // null: without TLS
  std::string space = {};                          // that calls name; empty: the one that the address leads to
  std::string ToString() const;
  std::string Url() const;  // what ParseEndpoints takes for the same
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

// "host:port,http://host:port,[::1]:2379,https://host:port,unix:///path": INVALID_ARGUMENT names the part that is
// wrong. What has no scheme speaks TLS if there is a `tls`; https needs one.
Result<std::vector<Endpoint>> ParseEndpoints(std::string_view list,
                                             const std::shared_ptr<env::TlsContext>& tls = nullptr);
Result<std::vector<Endpoint>> InSpace(const std::string& space, Result<std::vector<Endpoint>> endpoints);

}  // namespace quorate::client
