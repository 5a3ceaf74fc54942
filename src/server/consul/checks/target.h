// ProbeTarget holds the endpoint and the request of an HTTP, TCP or gRPC check, parsed from the check's definition.
#pragma once

#include <string>

#include "base/result.h"
#include "coord/consul/records.h"
#include "env/posix/host_port.h"
#include "net/http/http_server.h"

namespace quorate::server::consul {

struct ProbeTarget {
  enum class Protocol { kTcp, kHttp, kGrpc };
  Protocol protocol = Protocol::kTcp;
  std::string title;  // The prefix of the check's output. Omits the credentials of a URL.
  env::HostPort endpoint = {};
  bool tls = false;
  net::HttpRequest request = {};
  std::string grpc_service = {};
};

inline bool HasTarget(const coord::consul::CheckDefinition& definition) {
  return !definition.http.empty() || !definition.tcp.empty() || !definition.grpc.empty();
}
// Returns INVALID_ARGUMENT if the URL or the address is malformed. REQUIRES: HasTarget(definition).
Result<ProbeTarget> ParseTarget(const coord::consul::CheckDefinition& definition);

}  // namespace quorate::server::consul
