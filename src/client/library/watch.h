// BeginWatch: a watch that goes on at another member when its own is lost.
//
// Begun by Client::Watch and by who waits in a line (acquire.cc). Thread rule: as Core::Operation. Invariants:
//  1. Every event from the first revision on is told once, in order; or an error, as the last thing.
//  2. The server's news of a quiet time move the place to go on from, so that it does not fall behind what is
//  compacted.
#pragma once

#include <memory>

#include "client/library/core.h"

namespace quorate::client {

// Finish ends it without a word to its callback.
std::shared_ptr<Client::Core::Operation> BeginWatch(Client::Core& core, Watch request, Callback<Changes> on_changes);

}  // namespace quorate::client
