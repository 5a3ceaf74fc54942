// The routes of the API. Each *_routes.cc has the handlers of one part and their rows.
//
// A handler runs when this member's state is as fresh as was asked for and the token is known. It answers, writes or
// waits (call.h); or it returns an error, which is the answer then. One that waits runs again from its beginning.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::frontend::consul {

class Call;

struct Route {
  enum Trait : unsigned {
    kLocal = 1,       // it answers without a leader
    kBlindWrite = 2,  // it writes without a look at the state, but for the token
    kNoToken = 4,     // no token is looked up
    kDiscovery = 8,   // it may be ?cached, and says its consistency
    kLargeBody = 16,  // it bounds its body by itself
    kNeedsAcls = 32,  // only where they are enabled
  };

  std::string_view method;  // empty: any
  std::string_view path;    // with a slash at its end also all below it
  Status (*handler)(Call& call);
  unsigned traits = 0;
  const char* missing_name_error = nullptr;  // the answer when nothing follows the path

  bool Is(Trait trait) const { return (traits & trait) != 0; }
};
using Routes = std::vector<Route>;

Routes KvRoutes();
Routes TxnRoutes();
Routes SessionRoutes();
Routes CatalogRoutes();
Routes AgentRoutes();
Routes ClusterRoutes();
Routes CoordinateRoutes();
Routes EventRoutes();
Routes QueryRoutes();
Routes AclRoutes();
Routes LegacyAclRoutes();
Routes SnapshotRoutes();

}  // namespace quorate::frontend::consul
