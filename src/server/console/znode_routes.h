// The console's routes for znodes. They apply the ACLs and settings of the ZooKeeper port, to the caller's address and
// to the digest credentials in the request.
//
// A read passes a read barrier, and then reads the local replica. A write needs a ZooKeeper session, so it opens one
// for itself. Guards apply to it as to any other write. Everything runs on the main thread.
#pragma once

#include <functional>
#include <memory>

#include "coord/backend.h"
#include "coord/znode/feed.h"
#include "env/random.h"
#include "frontend/zookeeper/options.h"
#include "server/console/data_request.h"

namespace quorate::server::console {

struct ZnodeSource {
  std::shared_ptr<coord::Backend> backend = nullptr;
  // Returns the local replica's znodes, or null if the replica no longer serves the space. The result is valid until
  // control returns to the event loop.
  std::function<const coord::ZnodeFeed*()> feed = nullptr;
  frontend::zookeeper::Options options = {};
  env::Random& random;
};

// Serves a route below znodes/. Calls `done` once, possibly before it returns.
void ServeZnodeRoute(ZnodeSource source, const DataRequest& request, JsonCallback done);

}  // namespace quorate::server::console
