// Target: whom a check's definition calls, and with what. Called by probe.cc and sharing.cc. Thread rule: pure.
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
  std::string title;  // that its output begins with; never a password
  env::HostPort endpoint = {};
  bool tls = false;
  net::HttpRequest request = {};
  std::string grpc_service = {};
};

inline bool HasTarget(const coord::consul::CheckDefinition& definition) {
  return !definition.http.empty() || !definition.tcp.empty() || !definition.grpc.empty();
}
// REQUIRES HasTarget.
Result<ProbeTarget> ParseTarget(const coord::consul::CheckDefinition& definition);

}  // namespace quorate::server::consul
