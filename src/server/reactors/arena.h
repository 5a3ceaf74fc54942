// A part of the heap for one thread, so that reactors do not wait for each other's allocations.
//
// Called by Edge. Thread rule: the thread that runs `executor`.
#pragma once

#include "env/executor.h"

namespace quorate::server {

// From now on the calling thread allocates from an arena of its own. Without jemalloc nothing happens.
void UseDedicatedArena(env::Executor& executor);

}  // namespace quorate::server
