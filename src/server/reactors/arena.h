// Gives a thread its own jemalloc arena, so that threads do not contend for the allocator's locks.
#pragma once

#include "env/executor.h"

namespace quorate::server {

// Makes the calling thread allocate from a new arena. Call it on the thread that runs `executor`, which then returns
// unused pages to the system once per second. Does nothing without jemalloc.
void UseDedicatedArena(env::Executor& executor);

}  // namespace quorate::server
