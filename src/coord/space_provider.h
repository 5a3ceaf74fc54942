// SpaceProvider gives frontends and transactions a Backend for any space of the cluster, whether or not this node has a
// replica of that space. The server's implementation is spaces::SpaceBackends.
//
// Not thread-safe: use a provider only on the thread that it was created for.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "coord/backend.h"

namespace quorate::coord {

class SpaceProvider {
 public:
  virtual ~SpaceProvider() = default;
  // Looks up the group of the space `name`; "default" is the system group. If the local space table has the name,
  // `done` normally runs before Resolve returns. Otherwise the table may be stale, and the lookup is repeated after a
  // read barrier on the system group.
  virtual void Resolve(const std::string& name, std::function<void(Result<GroupId>)> done) = 0;
  // Returns the backend of a space, never null. The backend stays valid as long as the caller holds it, even if
  // replicas move. If the space is known to be deleted, requests fail with Reason::kSpaceDeleted.
  virtual std::shared_ptr<Backend> Find(GroupId group) = 0;
};

}  // namespace quorate::coord
