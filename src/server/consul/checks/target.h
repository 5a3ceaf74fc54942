// ProbeTarget holds the endpoint and the request of an HTTP, TCP, UDP or gRPC check, parsed from its definition.
#pragma once

#include <string>

#include "base/result.h"
#include "coord/consul/records.h"
#include "env/posix/host_port.h"
#include "net/http/http_server.h"

namespace quorate::server::consul {

struct ProbeTarget {
  enum class Protocol { kTcp, kUdp, kHttp, kGrpc };
  Protocol protocol = Protocol::kTcp;
  std::string title;  // The prefix of the check's output. Omits the credentials of a URL.
  env::HostPort endpoint = {};
  bool tls = false;
  std::string origin = {};  // The scheme and the host of the URL, without credentials.
  net::HttpRequest request = {};
  std::string grpc_service = {};
};

inline bool HasTarget(const coord::consul::CheckDefinition& definition) {
  return !definition.http.empty() || !definition.tcp.empty() || !definition.grpc.empty();
}
// Returns INVALID_ARGUMENT if the URL or the address is malformed. REQUIRES: HasTarget(definition).
Result<ProbeTarget> ParseTarget(const coord::consul::CheckDefinition& definition);

inline bool IsRedirect(int status) {
  return (status >= 301 && status <= 303) || status == 307 || status == 308;
}
// Returns the request that follows a redirect, by the rules of Go's HTTP client. After 301, 302 and 303 it is a GET or
// HEAD without a body. Credentials are sent neither to another host nor from HTTPS to HTTP. Returns INVALID_ARGUMENT if
// `location` is malformed. REQUIRES: IsRedirect(status).
Result<ProbeTarget> RedirectedTarget(const ProbeTarget& from, int status, const std::string& location);

}  // namespace quorate::server::consul
