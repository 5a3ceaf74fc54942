// The table of all gRPC methods that the etcd port serves. A method's row gives its handler, the callers that may use
// it, and its paths in the JSON gateway. The table is constant, so it may be read on any thread.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <variant>

#include "frontend/etcd/auth/auth_gate.h"
#include "frontend/etcd/calls/unary_call.h"

namespace quorate::frontend::etcd {

// Returns the handler of a call that streams, or that must notice when its client goes away.
using StreamMethod = std::unique_ptr<net::CallHandler> (*)(Services& services, net::ServerCall& call,
                                                           const std::shared_ptr<CallAuth>& caller);

struct RpcMethod {
  enum Flag : unsigned {
    kOnLearner = 1,  // A learner serves the method even before it has caught up.
    kPassive = 2,    // The call may stay open for long, and changes nothing that a backup would contain.
    kOpenEnded = 4,  // The call may wait indefinitely, so a member that stops ends it at once.
    kBackup = 8,     // A backup needs the call, so the role and the secret for backups admit to it.
  };

  std::string_view path;           // For example, "/etcdserverpb.KV/Range".
  std::string_view gateway_paths;  // Paths below /v3/, separated by commas. Empty if the gateway lacks the method.
  Rule rule;
  std::variant<UnaryMethod, StreamMethod> handler;
  unsigned flags = 0;

  bool Has(Flag flag) const { return (flags & flag) != 0; }
  Rule RuleOf(const net::ServerCall& call, const AuthOptions& auth) const;
};

std::span<const RpcMethod> RpcMethods();
const RpcMethod* FindRpcMethod(std::string_view path);  // Returns null if there is no such method.
inline std::size_t IndexOf(const RpcMethod& method) {
  return static_cast<std::size_t>(&method - RpcMethods().data());
}

}  // namespace quorate::frontend::etcd
