// BeginAcquire: a place in line for a name, as etcd's own clients stand in it: a key below the name with a lease of
// one's own. The oldest key is the holder's; everybody else waits for the one before his to go.
#pragma once

#include "client/library/core.h"

namespace quorate::client {

void BeginAcquire(Client::Core& core, Acquire request, Callback<Held> then, CallOptions options);

}  // namespace quorate::client
