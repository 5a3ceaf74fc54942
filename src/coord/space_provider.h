// Spaces: the fleet as its clients see it: a Backend for each space, wherever its copies are.
//
// fleet/ has the real one; frontends and transactions ask it. Thread rule: the thread for which it was made.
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
  // "default" is group 1. A name that this node knows is told from inside the call; about another it asks group 1,
  // since it may be behind.
  virtual void Resolve(const std::string& name, std::function<void(Result<GroupId>)> done) = 0;
  // Never null, and good as long as it is held, while copies come and go. Of a space that is certainly no more it
  // answers Reason::kSpaceDeleted.
  virtual std::shared_ptr<Backend> Find(GroupId group) = 0;
};

}  // namespace quorate::coord
