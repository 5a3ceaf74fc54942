// The routes of the Consul API. Each routes/*_routes.cc file has the handlers and the route table for one part of it.
//
// A handler runs on the main thread, once the local state is as fresh as the request demands and the token has been
// resolved. It responds, proposes a write, or blocks (call.h). If it returns an error, the error becomes the response.
// A handler that blocks runs again from the start.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::frontend::consul {

class Call;

struct Route {
  enum Trait : unsigned {
    kLocal = 1,       // Responds from local state, without a read barrier or a leader.
    kBlindWrite = 2,  // Reads only to authorize its write, so it needs no barrier (coord/consul/acl_condition.h).
    kNoToken = 4,     // Skips the token lookup.
    kDiscovery = 8,   // Supports ?cached, and reports its consistency mode in a header.
    kLargeBody = 16,  // The handler enforces its own limit on the body size.
    kNeedsAcls = 32,  // Fails if ACLs are disabled.
    kLogin = 64,      // The body holds the credentials, so --require-auth demands no token.
    kOwnNode = 128,   // An agent's secret stands in for node:write on the agent's node (agent_identity.h).
    kRecovery = 256,  // An agent's secret stands in for its recovery token, which only the agent knows.
  };

  std::string_view method;  // Empty matches any method.
  std::string_view path;    // A path that ends with a slash also matches all paths below it.
  Status (*handler)(Call& call);
  unsigned traits = 0;
  const char* missing_name_error = nullptr;  // If set, a request with nothing after `path` fails with this message.

  bool Is(Trait trait) const { return (traits & trait) != 0; }
};
using Routes = std::vector<Route>;

Routes KvRoutes();
Routes TxnRoutes();
Routes SessionRoutes();
Routes CatalogRoutes();
Routes AgentRoutes();
Routes InstanceRoutes();
Routes OverviewRoutes();
Routes LivenessRoutes();
Routes ClusterRoutes();
Routes CoordinateRoutes();
Routes EventRoutes();
Routes QueryRoutes();
Routes AclRoutes();
Routes AuthMethodRoutes();
Routes LoginRoutes();
Routes TemplatedPolicyRoutes();
Routes LegacyAclRoutes();
Routes SnapshotRoutes();

}  // namespace quorate::frontend::consul
