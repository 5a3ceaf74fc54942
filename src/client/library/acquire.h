// BeginAcquire implements the request Acquire with etcd's lock recipe. Each contender creates a key below the lock's
// name, attached to its own lease. The key with the lowest create revision holds the lock. Every other contender waits
// for the deletion of the key just before its own. Any thread.
#pragma once

#include "client/library/core.h"

namespace quorate::client {

void BeginAcquire(Client::Core& core, Acquire request, Callback<Held> then, CallOptions options);

}  // namespace quorate::client
